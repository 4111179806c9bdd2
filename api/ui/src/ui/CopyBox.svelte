<script lang="ts">
  import { copyText } from '../core/overlays.svelte';
  import IconButton from './IconButton.svelte';

  let { label, text }: { label: string; text: string } = $props();
</script>

<div class="note" role="group" aria-label={label}>
  <code class="mono grow anywhere" dir="ltr">{text}</code>
  <IconButton icon="copy" label="Copy" small onclick={() => copyText(text)} />
</div>

<style>
  code {
    white-space: pre-wrap;
  }
</style>
