<script lang="ts">
  import { formatBytes, formatDate, formatList, plural } from '../../core/format';
  import { debounced } from '../../core/forms';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { sum } from '../cluster/cluster';
  import { policyPath, type Policy } from './versioning';

  type Preview = Schema<'skepPreviewPolicyResponse'>;
  let { policy, datasources }: { policy: Policy; datasources: string[] } = $props();

  const previews = resource((signal) =>
    Promise.all(
      datasources.map((Datasource) =>
        debounced<Preview>(`${policyPath(policy)}/preview`, { Datasource, Policy: policy }, signal),
      ),
    ),
  );
  const total = (field: keyof Preview) =>
    sum(previews.value ?? [], (preview) => Number(preview[field]));
  const oldest = $derived(
    Math.min(...(previews.value ?? []).map(({ OldestKept }) => Number(OldestKept ?? Infinity))),
  );
</script>

{#if previews.error}<Problem error={previews.error} retry={previews.refresh} />
{:else}
  <Outcome icon="versions">
    {#if previews.loading}{t`Counting the versions in ${formatList(datasources)}…`}
    {:else}<b class="strong">
        {t`This would remove ${plural(total('Versions'), 'version')} (${formatBytes(total('Bytes'))})`}
      </b>
      {t`from ${formatList(datasources)} now. Current versions always stay.`}
      {oldest < Infinity
        ? t`Of the old versions that stay, the oldest is from ${formatDate(oldest)}.`
        : t`No old version stays.`}
      {#if total('FilesProtected')}{t`The recently replaced versions of ${plural(total('FilesProtected'), 'file')} are kept for now.`}{/if}{/if}
  </Outcome>
{/if}
