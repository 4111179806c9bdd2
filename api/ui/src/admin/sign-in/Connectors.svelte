<script lang="ts">
  import { liveResource } from '../../core/changes.svelte';
  import { formatWhen } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import { fromServer } from '../../language/server';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import { asking, editing } from '../menu';
  import State from '../State.svelte';
  import { connectorPath, KINDS, labelOf, listConnectors, type Connector } from './connectors';
  import SyncDialog from './SyncDialog.svelte';

  const list = liveResource(listConnectors);

  const edit = async (connector?: Connector) =>
    openDialog((await import('./ConnectorDialog.svelte')).default, {
      connector,
      directories: list.value?.Connectors.filter((it) => it.Settings.Kind !== 'oidc') ?? [],
      site: list.value?.PublicUrl || location.origin,
    });

  const menu = (connector: Connector) => ({
    name: labelOf(connector),
    entries: [
      editing(() => void edit(connector)),
      { label: t`Synchronise`, icon: 'retry', run: () => openDialog(SyncDialog, { connector }) },
      asking({
        label: t`Delete connector`,
        name: labelOf(connector),
        text: connector.Settings.Directory
          ? t`Its button goes. The directory’s people keep their access.`
          : t`Its people lose access at once. Their accounts and files stay.`,
        call: ['DELETE', connectorPath(connector.Name)],
        command: skep('connector', 'delete', connector.Name, '--yes'),
      }),
    ],
  });
</script>

<Screen
  title={t`Single sign-on`}
  subtitle={t`People sign in with your organisation’s accounts. Their groups become roles, and leavers are disabled.`}
>
  {#snippet actions()}
    <button class="btn btn-main" disabled={!list.value} onclick={() => edit()}>
      <Icon name="plus" />{t`New connector`}
    </button>
  {/snippet}
  <Loaded resource={list}>
    {#snippet children({ Connectors })}
      <Table
        label={t`Single sign-on`}
        columns={[t`Name`, t`Kind`, t`Synchronised`, t`State`]}
        rows={Connectors}
        {menu}
        empty={t`Add a connector for OpenID Connect, LDAP or Active Directory.`}
      >
        {#snippet cells(row: Connector)}
          <td>
            <button class="row-link strong" onclick={() => edit(row)}>{labelOf(row)}</button>
            <span class="detail">{row.Settings.Url}</span>
          </td>
          <td>{KINDS[row.Settings.Kind]}</td>
          <td>{Number(row.SyncedAt) ? formatWhen(Number(row.SyncedAt)) : t`Not yet`}</td>
          <td class="state">
            {#if row.Settings.Disabled}<State tone="warn" text={t`Disabled`} />
            {:else if row.SyncProblem}
              <State tone="warn" text={t`Needs attention`} />
              <span class="detail">{fromServer('refusals', row.SyncProblem)}</span>
            {:else}<State tone="good" text={t`Enabled`} />{/if}
          </td>
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Screen>

<style>
  .state {
    max-inline-size: 340px;
  }
</style>
