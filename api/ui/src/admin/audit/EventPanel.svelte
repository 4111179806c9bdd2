<script lang="ts">
  import { get } from '../../core/api';
  import { formatBytes, formatDate, formatExactTime } from '../../core/format';
  import { report } from '../../core/overlays.svelte';
  import { navigate } from '../../core/router.svelte';
  import type { Schema } from '../../core/schema';
  import SidePanel from '../../ui/SidePanel.svelte';
  import { actionOf, type AuditEvent, type Filters } from './search.svelte';

  const RELATED = [
    ['SpanUuid', 'request'],
    ['UserName', 'person'],
    ['RemoteAddress', 'IP address'],
  ] as const;
  interface Props {
    event: AuditEvent;
    onfilter: (filters: Filters) => void;
    onclose: () => void;
  }
  let { event, onfilter, onclose }: Props = $props();

  const facts = $derived(
    Object.entries({
      Person: event.UserName,
      Profile: event.Profile,
      Item: event.NodePath,
      Result: event.Outcome,
      Rule: event.Rule,
      Times: event.Count > 1 && event.Count,
      Size: Number(event.TransferSize) && formatBytes(Number(event.TransferSize)),
      'IP address': event.RemoteAddress,
      Request: `${event.RequestMethod} ${event.RequestURI}`.trim(),
      App: event.UserAgent,
      Node: event.Node,
      'Request ID': event.SpanUuid,
    }).filter(([, value]) => value),
  );

  async function explain() {
    const { Path } = await get<Schema<'ItemPath'>>(`/a/skep/path/${event.NodeUuid}`);
    navigate(
      `/admin/policies?${new URLSearchParams({ user: event.UserName, path: Path, address: event.RemoteAddress })}`,
    );
  }
</script>

<SidePanel
  title={actionOf(event)}
  subtitle="{formatDate(event.Ts)}, {formatExactTime(event.Ts)}"
  {onclose}
>
  {#if event.Detail}<p>{event.Detail}</p>{/if}
  <dl class="facts">
    {#each facts as [term, value] (term)}<dt class="nobreak">{term}</dt>
      <dd>{value}</dd>{/each}
  </dl>
  <div class="line wrap">
    {#each RELATED as [field, label] (field)}{#if event[field]}<button
          class="btn btn-s"
          onclick={() => onfilter({ [field]: event[field] })}
        >
          Same {label}
        </button>{/if}{/each}
    {#if event.NodeUuid && event.UserName}<button
        class="btn btn-s"
        onclick={() => report('You can’t open this item', explain)}
      >
        Why?
      </button>{/if}
  </div>
</SidePanel>
