<!-- Takes any picture that the browser can draw, and scales it down to a small data URL. -->
<script lang="ts">
  import { t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import { chooseFiles } from '../../upload/choose';

  const HEIGHTS_PX = [128, 96, 48];
  const WIDTH_PER_HEIGHT_MAX = 4;
  const URL_BYTES_MAX = 64 * 1024;

  let { value = $bindable() }: { value?: string | null } = $props();
  let error = $state<string>();

  function scaled(picture: HTMLImageElement, heightMax: number) {
    const scale = heightMax / Math.max(picture.height, picture.width / WIDTH_PER_HEIGHT_MAX);
    const [width, height] = [picture.width, picture.height].map((side) => Math.ceil(side * scale));
    const canvas = Object.assign(document.createElement('canvas'), { width, height });
    const context = canvas.getContext('2d')!;
    context.imageSmoothingQuality = 'high';
    context.drawImage(picture, 0, 0, width, height);
    return canvas.toDataURL();
  }

  async function take(file: File) {
    const picture = Object.assign(new Image(), { src: URL.createObjectURL(file) });
    try {
      await picture.decode();
      value = HEIGHTS_PX.map((height) => scaled(picture, height)).find(
        (url) => url.length <= URL_BYTES_MAX,
      );
      error = undefined;
    } catch {
      error = t`${file.name} isn’t a picture. Choose a PNG, JPEG, WebP or SVG file.`;
    } finally {
      URL.revokeObjectURL(picture.src);
    }
  }
</script>

<div class="line wrap">
  {#if value}<img src={value} alt={t`Logo`} />{/if}
  <button
    class="btn btn-s"
    type="button"
    onclick={() => chooseFiles(([file]) => void take(file), 'file')}
  >
    {t`Choose a logo`}
  </button>
  {#if value}<button class="btn btn-s" type="button" onclick={() => (value = '')}>
      {t`Remove the logo`}
    </button>{/if}
</div>
<Problem {error} />

<style>
  img {
    max-inline-size: 200px;
    max-block-size: 48px;
    padding: 3px;
    border-radius: 6px;
    background: #fff;
  }
</style>
