<!-- The named recipients of a link, each with an address and a download count of their own. -->
<script lang="ts">
  import { plural } from '../core/format';
  import { copyText } from '../core/overlays.svelte';
  import { t } from '../language/language';
  import IconButton from '../ui/IconButton.svelte';
  import { addressOf, type Link } from './shares';

  let { link }: { link: Link } = $props();

  const recipients = $derived(Object.values(link.TargetUsers ?? {}));
</script>

{#if recipients.length}
  <ul class="people" aria-label={t`Recipients`}>
    {#each recipients as recipient (recipient.Display)}
      <li>
        <bdi class="grow clip">{recipient.Display}</bdi>
        <span class="soft small nobreak">{plural(recipient.DownloadCount, 'download')}</span>
        <IconButton
          icon="copy"
          label={t`Copy the link for ${recipient.Display}`}
          onclick={() => copyText(addressOf(recipient))}
        />
      </li>
    {/each}
  </ul>
{/if}
