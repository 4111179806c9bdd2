<script lang="ts">
  import { ApiError, messageOf } from '../core/errors';
  import { t } from '../language/language';
  import Icon from './Icon.svelte';

  let { error, retry }: { error: unknown; retry?: () => unknown } = $props();
</script>

{#if error}
  <div class="note is-bad" role="alert">
    <Icon name="bad" class="is-bad" />
    <span class="grow">
      {messageOf(error)}
      {#if error instanceof ApiError && error.status >= 500 && error.requestId}
        <span class="soft nobreak">{t`Request ID ${error.requestId.slice(0, 8)}`}</span>
      {/if}
    </span>
    {#if retry}<button class="btn btn-s" type="button" onclick={() => retry()}>
        {t`Try again`}
      </button>{/if}
  </div>
{/if}

<style>
  .note {
    overflow-wrap: anywhere;
  }
  :global(:is(.main, body)) > .note {
    margin: var(--s2) var(--s3);
  }
</style>
