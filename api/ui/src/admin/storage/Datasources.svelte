<script lang="ts">
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import { useCluster } from '../cluster/cluster';
  import DatasourceTable from './DatasourceTable.svelte';
  import NewDatasourceDialog from './NewDatasourceDialog.svelte';

  const cluster = useCluster();
</script>

<Screen
  title={t`Datasources`}
  subtitle={t`Each is a folder tree with its own redundancy, versioning and quota.`}
>
  {#snippet actions()}<button
      class="btn btn-main"
      disabled={!cluster.value}
      onclick={() => openDialog(NewDatasourceDialog, { status: cluster.value!.status })}
    >
      <Icon name="plus" />{t`New datasource`}
    </button>{/snippet}
  <Loaded resource={cluster}>
    {#snippet children({ status })}<DatasourceTable {status} />{/snippet}
  </Loaded>
</Screen>
