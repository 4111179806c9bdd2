<script lang="ts">
  import type { Snippet } from 'svelte';
  import { t } from '../language/language';
  import IconButton from './IconButton.svelte';

  interface Props {
    title: string;
    subtitle?: string;
    onclose: () => void;
    children: Snippet;
  }
  let { title, subtitle, onclose, children }: Props = $props();
</script>

<aside class="aside is-kept" aria-label={title}>
  <header class="aside-head">
    <div class="grow anywhere">
      <h2>{title}</h2>
      {#if subtitle}<p class="small faint">{subtitle}</p>{/if}
    </div>
    <IconButton icon="close" label={t`Close panel`} onclick={onclose} />
  </header>
  <div class="scroll page anywhere">{@render children()}</div>
</aside>
