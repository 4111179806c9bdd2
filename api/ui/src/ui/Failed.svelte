<script lang="ts">
  import Dialog from './Dialog.svelte';
  import Problem from './Problem.svelte';

  let { title, error, onclose }: { title: string; error: unknown; onclose: () => void } = $props();
</script>

<Dialog {title} {onclose}><Problem {error} /></Dialog>
