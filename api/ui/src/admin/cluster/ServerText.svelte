<!-- A sentence of the server about the cluster, translated, with its commands set off. -->
<script lang="ts">
  import { messageOf } from '../../core/api';
  import { formatList } from '../../core/format';
  import { t } from '../../language/language';
  import { fromServer } from '../../language/server';
  import type { Status } from './cluster';

  let { text, status }: { text: string; status?: Status } = $props();

  /** No screen shows the number of a pool, so it is named after its datasources. */
  function poolName(numbered: string, id: string) {
    const names = status?.datasources
      .filter(({ pool }) => pool === Number(id))
      .map(({ name }) => name);
    return names?.length ? t`The storage of ${formatList(names)}` : numbered;
  }
</script>

<span dir="auto">
  {#each messageOf(fromServer('cluster', text))
    .replace(/^Pool (\d+)/, poolName)
    .split('`') as part, index (index)}<span class={{ mono: index % 2 }}>
      {part}
    </span>{/each}
</span>

<style>
  span {
    overflow-wrap: anywhere;
  }
</style>
