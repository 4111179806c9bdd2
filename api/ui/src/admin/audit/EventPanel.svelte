<script lang="ts">
  import { get } from '../../core/api';
  import { formatBytes, formatDate, formatExactTime } from '../../core/format';
  import { report } from '../../core/overlays.svelte';
  import { navigate } from '../../core/router.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import SidePanel from '../../ui/SidePanel.svelte';
  import { actionOf } from './actions';
  import EventChanges from './EventChanges.svelte';
  import EventDetail from './EventDetail.svelte';
  import { anyOf, type Filters } from './filters';
  import { PROTOCOLS, type AuditEvent } from './search.svelte';
  import { itemOf, personOf } from './wording';

  const RELATED = [
    ['SpanUuid', t`Same request`],
    ['UserName', t`Same person`],
    ['RemoteAddress', t`Same IP address`],
  ] as const;
  interface Props {
    event: AuditEvent;
    onfilter: (filters: Filters) => void;
    onclose: () => void;
  }
  let { event, onfilter, onclose }: Props = $props();

  const facts = $derived(
    Object.entries({
      [t`Person`]: personOf(event),
      [t`Username`]: event.UserName !== event.UserUuid && event.UserName,
      [t`Profile`]: event.Profile,
      [t`Action`]: event.Action,
      [t`Item`]: itemOf(event),
      [t`Location`]: event.names[event.WsUuid],
      [t`Result`]: event.Outcome,
      [t`Rule`]: event.Rule,
      [t`Times`]: event.Count > 1 && event.Count,
      [t`Size`]: Number(event.TransferSize) && formatBytes(Number(event.TransferSize)),
      [t`IP address`]: event.RemoteAddress,
      [t`Protocol`]: PROTOCOLS[event.Protocol],
      [t`Request`]: `${event.RequestMethod} ${event.RequestURI} ${event.HttpProtocol}`.trim(),
      [t`App`]: event.UserAgent,
      [t`Node`]: event.Node,
      [t`Request ID`]: event.SpanUuid,
      [t`Item ID`]: event.NodeUuid,
      [t`Workspace ID`]: event.WsUuid,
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
  {#if event.Changes?.length}<EventChanges
      changes={event.Changes}
    />{:else if event.Detail}<EventDetail detail={event.Detail} />{/if}
  <dl class="facts">
    {#each facts as [term, value] (term)}<dt class="nobreak">{term}</dt>
      <dd>{value}</dd>{/each}
  </dl>
  <div class="line wrap">
    {#if event.NodeUuid}<button
        class="btn btn-s"
        onclick={() => onfilter({ NodePath: anyOf('Item', [event.NodeUuid], itemOf(event)) })}
      >
        {t`Same item`}
      </button>{/if}
    {#each RELATED as [field, label] (field)}{#if event[field]}<button
          class="btn btn-s"
          onclick={() =>
            onfilter({
              [field]: anyOf(
                field,
                [event[field]],
                field === 'UserName' ? personOf(event) : undefined,
              ),
            })}
        >
          {label}
        </button>{/if}{/each}
    {#if event.NodeUuid && event.UserName}<button
        class="btn btn-s"
        onclick={() => report(t`You can’t open this item`, explain)}
      >
        {t`Why?`}
      </button>{/if}
  </div>
</SidePanel>
