<script lang="ts">
  import CopyBox from '../ui/CopyBox.svelte';

  let { label, text }: { label: string; text: string } = $props();
</script>

<div class="field">
  <span class="label" aria-hidden="true">{label}</span>
  <CopyBox {label} {text} />
</div>
