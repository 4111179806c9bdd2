<!-- One moment, or two with a slash between them. The fields show the browser's own time. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { t } from '../../language/language';
  import TextField from '../../ui/TextField.svelte';

  let { value = $bindable() }: { value: string } = $props();

  const local = (moment: string) =>
    new Date(moment).toLocaleString('sv').slice(0, 16).replace(' ', 'T');
  const shown = $state(untrack(() => value.split('/').map(local)));
  const labels = shown.length > 1 ? [t`From`, t`Until`] : [t`Date`];

  function change(index: number, typed: string) {
    shown[index] = typed;
    value = shown.map((time) => `${new Date(time).toJSON()?.slice(0, 16)}+0000`).join('/');
  }
</script>

<div class="line wrap">
  {#each labels as label, index (index)}
    <TextField
      {label}
      type="datetime-local"
      required
      bind:value={() => shown[index], (typed: string) => change(index, typed)}
    />
  {/each}
</div>
