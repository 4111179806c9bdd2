<!-- Lays an older picture over the current one, up to a line that can be moved. -->
<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import { isRightToLeft, t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import { mediaUrl } from '../content';
  import type { Item } from '../item';

  let { old, current }: { old: Item; current: Item } = $props();

  let percent = $state(50);
  const urls = resource((signal) =>
    Promise.all([mediaUrl(old, signal), mediaUrl(current, signal)]),
  );
</script>

<Loaded resource={urls}>
  {#snippet children([older, newer])}
    <div>
      <img src={newer} alt={t`Current`} /><img
        src={older}
        alt={t`Older`}
        style:clip-path={isRightToLeft
          ? `inset(0 0 0 ${100 - percent}%)`
          : `inset(0 ${100 - percent}% 0 0)`}
      />
    </div>
    <input type="range" aria-label={t`Share of the older picture`} bind:value={percent} />
  {/snippet}
</Loaded>

<style>
  div {
    display: grid;
  }
  img {
    grid-area: 1 / 1;
    inline-size: 100%;
    block-size: 50dvh;
    object-fit: contain;
    background: var(--chequered);
  }
  input {
    min-block-size: 24px;
    accent-color: var(--accent);
  }
</style>
