<!-- The page at `/_/office/<id>`, which hands a file's token to the editor in a frame. -->
<script lang="ts">
  import { post } from '../../core/api';
  import { applyPreferences } from '../../core/preferences.svelte';
  import type { Schema } from '../../core/schema';
  import { renewToken } from '../../core/session.svelte';
  import { language, region, t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';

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
  <iframe
    name="office"
    title={t`Editor for ${form.Name}`}
    allow="clipboard-read *; clipboard-write *; fullscreen *"
  ></iframe>
  <form method="post" action={form.Url} target="office" {@attach submit}>
    <input type="hidden" name="access_token" value={form.AccessToken} />
    <input type="hidden" name="access_token_ttl" value={form.AccessTokenTtl} />
  </form>
{:catch error}
  <Problem {error} retry={() => location.reload()} />
{/await}

<style>
  iframe {
    position: fixed;
    inset: 0;
    inline-size: 100%;
    block-size: 100%;
    border: 0;
  }
</style>
