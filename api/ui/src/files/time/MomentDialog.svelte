<script lang="ts">
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Field from '../../ui/Field.svelte';

  interface Props {
    stamp: number;
    travel: (stamp: number) => void;
    onclose: () => void;
  }
  let { stamp, travel, onclose }: Props = $props();

  const AGO_HOURS = { [t`An hour ago`]: 1, [t`A day ago`]: 24, [t`Three days ago`]: 72 };
  const localText = (ms: number) =>
    new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
  let value = $derived(localText(stamp / 1000));
</script>

<Dialog
  title={t`Time travel`}
  action={t`Show folder`}
  onsubmit={() => travel(Date.parse(value) * 1000)}
  {onclose}
>
  <Field label={t`Date and time`}>
    <input class="input" type="datetime-local" step="1" required bind:value />
  </Field>
  <div class="line wrap">
    {#each Object.entries(AGO_HOURS) as [label, hours] (label)}
      <button
        class="btn btn-s"
        type="button"
        onclick={() => (value = localText(Date.now() - hours * 3_600_000))}
      >
        {label}
      </button>
    {/each}
  </div>
</Dialog>
