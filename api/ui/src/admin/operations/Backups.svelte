<script lang="ts">
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Problem from '../../ui/Problem.svelte';
  import Screen from '../../ui/Screen.svelte';
  import { useCluster } from '../cluster/cluster';

  const cluster = useCluster();
</script>

<Screen
  title={t`Backups`}
  subtitle={t`Encrypted copies of all files, accounts and settings, outside the cluster.`}
>
  {#await import('./BackupState.svelte') then { default: BackupState }}
    <Loaded resource={cluster}>
      {#snippet children(overview)}<BackupState {overview} />{/snippet}
    </Loaded>
  {:catch error}<Problem {error} />{/await}
</Screen>
