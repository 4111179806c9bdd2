<script lang="ts">
  import { copyText } from '../core/overlays.svelte';
  import { t } from '../language/language';
  import IconButton from './IconButton.svelte';

  let { label, text }: { label: string; text: string } = $props();
</script>

<div class="note" role="group" aria-label={label}>
  <code class="mono grow anywhere" dir="ltr">{text}</code>
  <IconButton icon="copy" label={t`Copy`} small onclick={() => copyText(text)} />
</div>

<style>
  code {
    white-space: pre-wrap;
  }
</style>
