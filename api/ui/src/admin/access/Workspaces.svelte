<script lang="ts">
  import { get, query } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatBytes } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { skep } from '../calls';
  import { useCluster } from '../cluster/cluster';
  import { asking, editing } from '../menu';
  import AccessPanel from './AccessPanel.svelte';
  import BucketSettings from './BucketSettings.svelte';
  import WorkspaceDialog from './WorkspaceDialog.svelte';
  import { defaultAccessIn, settingsOf, workspacePath, type Workspace } from './workspaces';

  const cluster = useCluster();
  const workspaces = liveResource((signal) =>
    query<Schema<'restWorkspaceCollection'>>('/a/workspace', {}, { signal }),
  );
  // A request of its own, so that the list does not wait for a silent datasource.
  const buckets = liveResource((signal) =>
    get<Schema<'skepBuckets'>>('/a/skep/buckets', { signal }),
  );
  const bucketsByName = $derived(new Map(buckets.value?.Buckets.map((it) => [it.Name, it])));
  let chosenId = $state<string>();
  const chosen = $derived(workspaces.value?.Workspaces.find(({ UUID }) => UUID === chosenId));

  const edit = (workspace?: Workspace) =>
    openDialog(WorkspaceDialog, {
      workspace,
      datasources: cluster.value?.status.datasources.map(({ name }) => name) ?? [],
    });

  const menu = (workspace: Workspace) => ({
    name: workspace.Label,
    entries: [
      editing(() => edit(workspace)),
      { label: t`Access`, icon: 'key', run: () => (chosenId = workspace.UUID) },
      asking({
        label: t`Delete workspace`,
        name: workspace.Label,
        confirmation: workspace.Slug,
        text: t`Everyone loses the access that it gives, also through cells and public links made from it. Its files stay in the datasource.`,
        call: ['DELETE', workspacePath(workspace.Slug)],
        command: skep('workspace', 'delete', workspace.Slug, '--yes'),
      }),
    ],
  });
</script>

<Screen title={t`Workspaces`}>
  {#snippet actions()}<button class="btn btn-main" disabled={!cluster.value} onclick={() => edit()}>
      <Icon name="plus" />{t`New workspace`}
    </button>{/snippet}
  <Loaded resource={workspaces}>
    {#snippet children({ Workspaces })}
      <Table
        label={t`Workspaces`}
        columns={[
          t`Workspace`,
          t`All colleagues`,
          t`Quota`,
          t`Recycle bin`,
          t`Versioning`,
          ...(bucketsByName.size ? [t`S3 bucket`] : []),
        ]}
        rows={Workspaces.filter(({ Scope }) => Scope === 'ADMIN')}
        {menu}
      >
        {#snippet cells(workspace)}
          {const settings = $derived(settingsOf(workspace))}
          {const bucket = $derived(bucketsByName.get(workspace.Slug))}
          <td>
            <button class="row-link" onclick={() => (chosenId = workspace.UUID)}>
              {workspace.Label}<span class="detail">{workspace.Slug}</span>
            </button>
          </td>
          <td>{defaultAccessIn(workspace)[settings.DEFAULT_RIGHTS]}</td><td>
            {settings.QUOTA ? formatBytes(settings.QUOTA) : t`No limit`}
          </td><td>{settings.SKIP_RECYCLE ? t`Off` : t`On`}</td>
          <td>
            {#if bucket?.Rules?.IsVersioned}{t`By the rules of the bucket`}{:else}
              {#each new Set(workspace.RootDatasources) as name (name)}
                {cluster.value?.status.datasources.find((row) => row.name === name)?.policy}
                <span class="detail">{t`from the datasource ${name}`}</span>
              {/each}{/if}
          </td>
          {#if bucketsByName.size}<td>
              {#if bucket}<BucketSettings {bucket} />{/if}
            </td>{/if}
        {/snippet}
      </Table>
    {/snippet}
  </Loaded>
</Screen>
{#if chosen}{#key chosenId}<AccessPanel
      workspace={chosen}
      onclose={() => (chosenId = undefined)}
    />{/key}{/if}
