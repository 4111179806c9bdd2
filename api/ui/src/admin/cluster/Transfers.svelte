<!-- The devices whose data is being rebuilt or moved, and those that receive it. -->
<script lang="ts">
  import { formatList, plural } from '../../core/format';
  import { t } from '../../language/language';
  import { deviceName, type Status } from './cluster';

  const NAMED_MAX = 3;
  let { status }: { status: Status } = $props();

  const { sources, targets } = $derived(status.transfers);
  const names = (ids: number[]) =>
    ids.length > NAMED_MAX
      ? plural(ids.length, 'device')
      : formatList(ids.map((id) => deviceName(status, id)));
</script>

{#if targets.length}<dl class="facts">
    <dt>{t`Data of`}</dt>
    <dd>{names(sources)}</dd>
    <dt>{t`Goes to`}</dt>
    <dd>{names(targets)}</dd>
  </dl>{/if}
