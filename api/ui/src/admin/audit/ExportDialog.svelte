<script lang="ts">
  import { query, request, saveBlob } from '../../core/api';
  import { plural } from '../../core/format';
  import { dayOf, nowSeconds } from '../../core/forms';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';

  const PATH = '/a/log/audit/export';
  let { text, onclose }: { text: string; onclose: () => void } = $props();

  const body = $state({ Query: text, Format: 'CSV' });
  const count = resource((signal) =>
    query<Schema<'LogCount'>>('/a/skep/audit/count', { Query: text }, { signal }),
  );

  async function onsubmit() {
    const response = await request('POST', PATH, { body, onlyReads: true });
    saveBlob(await response.blob(), `audit-${dayOf(nowSeconds())}.${body.Format.toLowerCase()}`);
  }
</script>

<ChangeDialog
  title={t`Export the audit log`}
  action={t`Export events`}
  calls={[['POST', PATH, body]]}
  {onsubmit}
  {onclose}
>
  <SelectField
    label={t`Format`}
    options={{ CSV: 'CSV', XLSX: t`Excel (XLSX)` }}
    bind:value={body.Format}
  />
  <Loaded resource={count}>
    {#snippet children({ Count, Complete })}
      <Outcome icon="audit">
        <b class="strong">
          {const matches = $derived(
            plural(Count, 'event matches', 'events match'),
          )}{#if Complete}{t`${matches} your filters.`}{:else}{t`At least ${matches} your filters.`}{/if}
        </b>
        {t`The export itself is recorded in the audit log.`}
      </Outcome>
    {/snippet}
  </Loaded>
</ChangeDialog>
