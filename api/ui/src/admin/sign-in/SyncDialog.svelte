<!-- Shows what a synchronisation would change, and then carries it out. -->
<script lang="ts">
  import { query } from '../../core/api';
  import { formatNumber } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { fromServer } from '../../language/server';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { connectorPath, labelOf, type Connector } from './connectors';

  let { connector, onclose }: { connector: Connector; onclose: () => void } = $props();

  const NAMES_SHOWN = 30;
  const LISTS = [
    ['Created', t`To create`],
    ['Updated', t`To update`],
    ['Disabled', t`To disable`],
    ['Problems', t`Skipped`],
  ] as const;

  const path = `${connectorPath(connector.Name)}/sync`;
  const plan = resource((signal) =>
    query<Schema<'ConnectorSyncReport'>>(path, { DryRun: true }, { signal }),
  );
  let force = $state(false);
</script>

<ChangeDialog
  title={labelOf(connector)}
  action={t`Synchronise`}
  calls={[['POST', path, { Force: force }]]}
  command={skep('connector', 'sync', connector.Name, ...(force ? ['--force'] : []))}
  disabled={!plan.value || (plan.value.NeedsForce && !force)}
  danger={force}
  {onclose}
>
  <Loaded resource={plan}>
    {#snippet children(report: Schema<'ConnectorSyncReport'>)}
      {#each LISTS.filter(([list]) => report[list].length) as [list, title] (list)}
        {const shown = $derived(report[list].slice(0, NAMES_SHOWN))}
        <div class="anywhere">
          <b class="strong">{title}: {formatNumber(report[list].length)}</b>
          {#if list === 'Problems'}
            {#each shown as problem, index (index)}<p class="small soft">
                {fromServer('refusals', problem)}
              </p>{/each}
          {:else}<p class="small soft">
              {shown.join(', ')}{report[list].length > NAMES_SHOWN ? ', …' : ''}
            </p>{/if}
        </div>
      {:else}<p>{t`All accounts are up to date.`}</p>{/each}
      {#if report.NeedsForce}
        <p class="note is-warn">
          {t`Unusually many people seem to have left. A wrong filter looks the same.`}
        </p>
        <Checkbox label={t`Disable them, and revoke their tokens and keys`} bind:checked={force} />
      {/if}
    {/snippet}
  </Loaded>
</ChangeDialog>
