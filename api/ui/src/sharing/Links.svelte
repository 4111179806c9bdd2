<script lang="ts">
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import ShareList from './ShareList.svelte';

  const KINDS = [
    { id: 'LINKS', label: t`Public links` },
    { id: 'CELLS', label: t`Cells` },
  ];
  let kind = $state('LINKS');
  const filter = $derived({ ShareType: kind, OwnedBySubject: true });
</script>

<Shell title={t`My shares`}>
  <Screen title={t`My shares`}>
    {#snippet tabs()}<Tabs label={t`Kinds of shares`} tabs={KINDS} bind:value={kind} />{/snippet}
    {#key filter}<ShareList
        {filter}
        empty={session.user.isExternal
          ? t`There is nothing here yet.`
          : t`There are none yet. Select a file or folder and choose “${
              kind === 'LINKS' ? t`Public link…` : t`Share…`
            }”.`}
      />{/key}
  </Screen>
</Shell>
