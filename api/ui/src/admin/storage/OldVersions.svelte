<!-- The size of a datasource's old versions, and their share of all its versions. -->
<script lang="ts">
  import { formatBytes } from '../../core/format';
  import { t } from '../../language/language';
  import type { Status } from '../cluster/cluster';

  let { row }: { row: Status['datasources'][number] } = $props();

  const old = $derived(row.old_version_bytes);
  const percent = $derived(old && Math.round((100 * old) / (old + row.logical_bytes)));
</script>

{row.available ? t`${formatBytes(old)} (${percent}%) in old versions` : t`unknown`}
