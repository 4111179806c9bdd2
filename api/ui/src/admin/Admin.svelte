<script lang="ts">
  import { route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Icon from '../ui/Icon.svelte';
  import Workspaces from './access/Workspaces.svelte';
  import Audit from './audit/Audit.svelte';
  import { followCluster } from './cluster/cluster';
  import Nodes from './cluster/Nodes.svelte';
  import Overview from './cluster/Overview.svelte';
  import RaftGroups from './cluster/RaftGroups.svelte';
  import ClusterSettings from './operations/ClusterSettings.svelte';
  import Jobs from './operations/Jobs.svelte';
  import Services from './operations/Services.svelte';
  import People from './people/People.svelte';
  import Roles from './people/Roles.svelte';
  import Policies from './policies/Policies.svelte';
  import Datasources from './storage/Datasources.svelte';
  import Versioning from './storage/Versioning.svelte';
  import './admin.css';

  const SECTIONS = {
    Cluster: [
      { id: 'overview', label: 'Overview', icon: 'cluster', View: Overview },
      { id: 'nodes', label: 'Nodes', icon: 'node', View: Nodes },
      { id: 'groups', label: 'Raft groups', icon: 'crown', View: RaftGroups },
      { id: 'datasources', label: 'Datasources', icon: 'database', View: Datasources },
      { id: 'versioning', label: 'Versioning', icon: 'versions', View: Versioning },
    ],
    'People and access': [
      { id: 'workspaces', label: 'Workspaces', icon: 'workspace', View: Workspaces },
      { id: 'people', label: 'People', icon: 'person', View: People },
      { id: 'roles', label: 'Groups and roles', icon: 'tag', View: Roles },
      { id: 'policies', label: 'Security policies', icon: 'shield', View: Policies },
      { id: 'audit', label: 'Audit log', icon: 'audit', View: Audit },
    ],
    Operations: [
      { id: 'jobs', label: 'Jobs', icon: 'jobs', View: Jobs },
      { id: 'services', label: 'Services', icon: 'activity', View: Services },
      { id: 'settings', label: 'Settings', icon: 'settings', View: ClusterSettings },
    ],
  };

  const cluster = session.user.admin ? followCluster() : undefined;
  const current = $derived(
    Object.values(SECTIONS)
      .flat()
      .find(({ id }) => id === route.parts[1]) ?? SECTIONS.Cluster[0],
  );
  const offline = $derived(cluster?.value?.status.nodes.filter((node) => !node.alive).length);
</script>

{#snippet side()}
  {#each Object.entries(SECTIONS) as [title, screens] (title)}
    <section>
      <h2>{title}</h2>
      <ul>
        {#each screens as { id, label, icon } (id)}
          <li>
            <a class="nav" href="/admin/{id}" aria-current={id === current.id ? 'page' : undefined}>
              <Icon name={icon} /><span class="grow clip">{label}</span>
              {#if id === 'nodes' && offline}<span class="is-bad tiny strong">
                  {offline} offline
                </span>{/if}
            </a>
          </li>
        {/each}
      </ul>
    </section>
  {/each}
  <div class="quota"><a class="nav" href="/f"><Icon name="left" />Back to my files</a></div>
{/snippet}

{#if cluster}
  <Shell
    title={current.label}
    crumbs={[{ label: 'Administration', href: '/admin/overview' }, { label: current.label }]}
    {side}
  >
    <current.View />
  </Shell>
{:else}
  <Shell title="Administration">
    <main class="main">
      <Empty
        icon="lock"
        title="This part is for administrators"
        text="Ask one of them if you need something changed."
      />
    </main>
  </Shell>
{/if}
