<script lang="ts">
  interface Props {
    label: string;
    hint?: string;
    checked: boolean;
    disabled?: boolean;
  }
  let { label, hint, checked = $bindable(), disabled }: Props = $props();
</script>

<label class="choice">
  <input class="tick" type="checkbox" {disabled} bind:checked />
  <span>
    {label}
    {#if hint}<span class={['faint small', { sentence: hint.endsWith('.') }]}>{hint}</span>{/if}
  </span>
</label>

<style>
  .sentence {
    display: block;
  }
</style>
