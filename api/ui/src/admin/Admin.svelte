<script lang="ts">
  import { route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import Workspaces from './access/Workspaces.svelte';
  import Audit from './audit/Audit.svelte';
  import { followCluster } from './cluster/cluster';
  import Nodes from './cluster/Nodes.svelte';
  import Overview from './cluster/Overview.svelte';
  import Placement from './cluster/Placement.svelte';
  import RaftGroups from './cluster/RaftGroups.svelte';
  import Fields from './fields/Fields.svelte';
  import Backups from './operations/Backups.svelte';
  import ClusterSettings from './operations/ClusterSettings.svelte';
  import Jobs from './operations/Jobs.svelte';
  import Office from './operations/Office.svelte';
  import Services from './operations/Services.svelte';
  import VirusScanning from './operations/VirusScanning.svelte';
  import HelpDesk from './people/HelpDesk.svelte';
  import People from './people/People.svelte';
  import Roles from './people/Roles.svelte';
  import Policies from './policies/Policies.svelte';
  import Rights from './policies/Rights.svelte';
  import Shares from './shares/Shares.svelte';
  import Connectors from './sign-in/Connectors.svelte';
  import Datasources from './storage/Datasources.svelte';
  import Versioning from './storage/Versioning.svelte';
  import Webhooks from './webhooks/Webhooks.svelte';
  import './admin.css';

  const AUDITED = [
    { id: 'shares', label: t`All shares`, icon: 'share', View: Shares },
    { id: 'audit', label: t`Audit log`, icon: 'audit', View: Audit },
  ];
  const SECTIONS = {
    [t`Cluster`]: [
      { id: 'overview', label: t`Overview`, icon: 'cluster', View: Overview },
      { id: 'nodes', label: t`Nodes`, icon: 'node', View: Nodes },
      { id: 'placement', label: t`Placement`, icon: 'grid', View: Placement },
      { id: 'groups', label: t`Raft groups`, icon: 'crown', View: RaftGroups },
      { id: 'datasources', label: t`Datasources`, icon: 'database', View: Datasources },
      { id: 'versioning', label: t`Versioning`, icon: 'versions', View: Versioning },
      { id: 'fields', label: t`Fields`, icon: 'list', View: Fields },
    ],
    [t`People and access`]: [
      { id: 'workspaces', label: t`Workspaces`, icon: 'workspace', View: Workspaces },
      { id: 'people', label: t`People`, icon: 'person', View: People },
      { id: 'roles', label: t`Groups and roles`, icon: 'tag', View: Roles },
      { id: 'sign-on', label: t`Single sign-on`, icon: 'key', View: Connectors },
      { id: 'policies', label: t`Security policies`, icon: 'shield', View: Policies },
      ...AUDITED,
    ],
    [t`Operations`]: [
      { id: 'jobs', label: t`Jobs`, icon: 'jobs', View: Jobs },
      { id: 'backups', label: t`Backups`, icon: 'archive', View: Backups },
      { id: 'webhooks', label: t`Webhooks`, icon: 'send', View: Webhooks },
      { id: 'office', label: t`Office editing`, icon: 'edit', View: Office },
      { id: 'services', label: t`Services`, icon: 'activity', View: Services },
      { id: 'scanning', label: t`Virus scanning`, icon: 'shield', View: VirusScanning },
      { id: 'settings', label: t`Settings`, icon: 'settings', View: ClusterSettings },
    ],
  };

  const OF_DUTY = {
    'help-desk': [{ id: 'people', label: t`People`, icon: 'person', View: HelpDesk }],
    auditor: [
      ...AUDITED,
      { id: 'policies', label: t`Who may do what`, icon: 'shield', View: Rights },
    ],
  };

  const cluster = session.user.admin ? followCluster() : undefined;
  const sections = $derived(
    cluster ? SECTIONS : { [t`People and access`]: session.duties.flatMap((it) => OF_DUTY[it]) },
  );
  const permitted = $derived(Object.values(sections).flat());
  const current = $derived(permitted.find(({ id }) => id === route.parts[1]) ?? permitted[0]);
  const offline = $derived(cluster?.value?.status.nodes.filter((node) => !node.alive).length);
</script>

{#snippet side()}
  {#each Object.entries(sections) as [title, screens] (title)}
    <section>
      <h2>{title}</h2>
      <ul>
        {#each screens as { id, label, icon } (id)}
          <li>
            <a class="nav" href="/admin/{id}" aria-current={id === current.id ? 'page' : undefined}>
              <Icon name={icon} /><span class="grow clip">{label}</span>
              {#if id === 'nodes' && offline}<span class="is-bad tiny strong">
                  {t`${offline} offline`}
                </span>{/if}
            </a>
          </li>
        {/each}
      </ul>
    </section>
  {/each}
  <div class="quota"><a class="nav" href="/f"><Icon name="left" />{t`Back to my files`}</a></div>
{/snippet}

{#if current}
  <Shell
    title={current.label}
    crumbs={[{ label: t`Administration`, href: '/admin/overview' }, { label: current.label }]}
    {side}
  >
    <current.View />
  </Shell>
{:else}
  <Shell title={t`Administration`}>
    <main class="main">
      <Empty
        icon="lock"
        title={t`This part is for administrators`}
        text={t`Ask one of them if you need something changed.`}
      />
    </main>
  </Shell>
{/if}
