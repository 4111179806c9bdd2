<script lang="ts">
  import { formatMoment, formatNumber } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import { readBytes } from '../content';
  import { extensionOf, type Item } from '../item';
  import { readExif } from './exif';

  let { item }: { item: Item } = $props();

  const READ_BYTES = 128 << 10;

  const facts = resource(async (signal) => {
    // WebP has its EXIF data behind the picture.
    const from = extensionOf(item) === 'webp' ? Math.max(0, item.size - READ_BYTES) : 0;
    const exif = readExif(await readBytes(item, READ_BYTES, signal, from));
    const [make, model] = [String(exif.make ?? ''), String(exif.model ?? '')];
    // The time has no zone. Reading it as local time shows what the camera's clock showed.
    const takenMs = Date.parse(String(exif.taken).replace(/^(\d+):(\d+):(\d+) /, '$1-$2-$3T'));
    const seconds = Number(exif.exposureSeconds);
    return [
      takenMs && t`Taken ${formatMoment(takenMs / 1000)}`,
      model.startsWith(make.split(' ')[0]) ? model : `${make} ${model}`,
      exif.lens,
      exif.focalLengthMm && `${formatNumber(Number(exif.focalLengthMm))} mm`,
      exif.aperture && `ƒ/${formatNumber(Number(exif.aperture))}`,
      seconds && t`${seconds < 0.3 ? `1/${Math.round(1 / seconds)}` : formatNumber(seconds)} s`,
      exif.iso && `ISO ${exif.iso}`,
    ].filter(Boolean);
  });
</script>

{#if facts.value?.length}
  <ul class="line wrap" aria-label={t`Camera`}>
    {#each facts.value as fact}<li class="chip"><bdi class="clip">{fact}</bdi></li>{/each}
  </ul>
{/if}

<style>
  ul {
    justify-content: center;
  }
  li {
    max-inline-size: 100%;
  }
</style>
