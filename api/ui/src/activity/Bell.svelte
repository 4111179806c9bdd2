<script lang="ts">
  import { query } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { onEvent } from '../core/live.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';

  const unread = liveResource(
    (signal) =>
      query<Schema<'activityObject'>>(
        '/a/activity/stream',
        { Context: 'MYFEED', UnreadCountOnly: true },
        { signal },
      ),
    'activity',
  );
  const count = $derived(unread.value?.totalItems ?? 0);

  $effect(() =>
    onEvent((message) => message['@type'] === 'notifications-read' && unread.refresh()),
  );
</script>

<a
  class="btn-icon"
  href="/activity"
  aria-label={count ? t`Notifications, ${count} unread` : t`Notifications`}
>
  <Icon name="bell" />
  {#if count}<span class="count" aria-hidden="true">{count > 99 ? '99+' : count}</span>{/if}
</a>
