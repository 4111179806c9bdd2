<script lang="ts">
  import type { ComponentProps } from 'svelte';
  import Dialog from './Dialog.svelte';

  let { text, ...dialog }: ComponentProps<typeof Dialog> & { text: string } = $props();
</script>

<Dialog {...dialog}><p>{text}</p></Dialog>
