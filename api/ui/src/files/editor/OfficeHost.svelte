<!-- The page at `/_/office/<id>`, which hands a file's token to the editor in a frame. -->
<script lang="ts">
  import { post } from '../../core/api';
  import { applyPreferences } from '../../core/preferences.svelte';
  import type { Schema } from '../../core/schema';
  import { renewToken } from '../../core/session.svelte';
  import { language, region, t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';

  const reasons: Record<Schema<'ReadOnlyReason'>, string> = {
    Rights: t`You may not change this document, so it is read-only.`,
    Frozen: t`This document is read-only while an administrator has frozen these files.`,
    Bucket: t`Documents in a versioned bucket are read-only. Copy this one elsewhere to edit it.`,
    Locked: t`This document is read-only because it is locked. Open it again once it is unlocked.`,
    Quota: t`This document is read-only because the quota is used up. Delete files and empty the recycle bin, or ask for a larger quota. Then open it again.`,
    Disks: t`This document is read-only because the server’s disks are full. Tell an administrator.`,
  };

  async function start() {
    await renewToken();
    const form = await post<Schema<'OfficeForm'>>('/a/skep/office/open', {
      Uuid: location.pathname.split('/')[3],
      ReadOnly: location.search === '?view',
      Language: new Intl.Locale(region.startsWith(language) ? region : language).baseName,
    });
    document.title = form.Name;
    return form;
  }

  const submit = (form: HTMLFormElement) => form.submit();
  const started = start();
  $effect(applyPreferences);
</script>

{#await started}
  <Skeleton />
{:then form}
  <div>
    {#if form.ReadOnlyReason}
      <p class="note is-warn" role="status">{reasons[form.ReadOnlyReason]}</p>
    {/if}
    <iframe
      name="office"
      title={t`Editor for ${form.Name}`}
      allow="clipboard-read *; clipboard-write *; fullscreen *"
    ></iframe>
  </div>
  <form method="post" action={form.Url} target="office" {@attach submit}>
    <input type="hidden" name="access_token" value={form.AccessToken} />
    <input type="hidden" name="access_token_ttl" value={form.AccessTokenTtl} />
  </form>
{:catch error}
  <Problem {error} retry={() => location.reload()} />
{/await}

<style>
  div {
    position: fixed;
    inset: 0;
    display: flex;
    flex-direction: column;
  }
  p {
    margin: 0;
    border-radius: 0;
  }
  iframe {
    flex: 1;
    inline-size: 100%;
    border: 0;
  }
</style>
