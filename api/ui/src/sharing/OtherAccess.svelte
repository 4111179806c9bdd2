<!-- Shows in a dialog who reaches some items, apart from the share that is being edited. -->
<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import type { Item } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import { accessTo, describeAccess, isAbove } from './access';
  import { openShare } from './commands';
  import { isLink, summaryOf, type Cell, type Link } from './shares';

  interface Props {
    items: Item[];
    /** The id of the share that is being edited. */
    except?: string;
    onloaded?: () => void;
    /** Runs before the dialog of a listed share opens. */
    onopen?: () => void;
  }
  let { items, except, onloaded, onopen }: Props = $props();

  const found = liveResource((signal) => accessTo(items, signal));
  const ids = $derived(items.map(({ id }) => id));
  const access = $derived(
    found.value && {
      ...found.value,
      workspaces: found.value.workspaces.filter(({ id }) => id !== except),
      shares: found.value.shares.filter(({ Uuid }) => Uuid !== except),
      // The yes or no would count the link that is being edited.
      isPublic:
        found.value.isPublic && !found.value.shares.some((it) => it.Uuid === except && isLink(it)),
    },
  );

  $effect(() => {
    if (access) onloaded?.();
  });

  function open(share: Cell | Link) {
    onopen?.();
    openShare(share);
  }
</script>

<div class="field">
  <span class="label">{t`Existing access`}</span>
  <p class="small anywhere">{access ? describeAccess(access) : '…'}</p>
  {#if access?.shares.length}
    <ul class="people">
      {#each access.shares as share (share.Uuid)}
        <li>
          <Icon
            name={isLink(share) ? 'link' : 'cell'}
            label={isLink(share) ? t`Public link` : t`Cell`}
          />
          <span class="grow anywhere">
            <bdi>{share.Label}</bdi>
            <span class="detail">{summaryOf(share)}</span>
            {#if isAbove(share, ids)}<span class="detail">{t`Through a folder above`}</span>{/if}
          </span>
          <button
            class="btn btn-s"
            type="button"
            aria-label={t`Open ${share.Label}`}
            onclick={() => open(share)}
          >
            {t`Open`}
          </button>
        </li>
      {/each}
    </ul>
  {/if}
  <p class="tiny soft">{t`Shares and rules that you can’t see may also apply.`}</p>
</div>
