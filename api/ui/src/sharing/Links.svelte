<script lang="ts">
  import { session } from '../core/session.svelte';
  import Shell from '../shell/Shell.svelte';
  import Checkbox from '../ui/Checkbox.svelte';
  import Screen from '../ui/Screen.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import ShareList from './ShareList.svelte';

  const KINDS = [
    { id: 'LINKS', label: 'Public links' },
    { id: 'CELLS', label: 'Cells' },
  ];
  let kind = $state('LINKS');
  let ofEveryone = $state(false);
  const filter = $derived({
    ShareType: kind,
    OwnedBySubject: true,
    Subject: ofEveryone ? '*' : '',
  });
</script>

<Shell title="My shares">
  <Screen title="My shares">
    {#snippet actions()}{#if session.user.admin}<Checkbox
          label="Show everyone’s"
          bind:checked={ofEveryone}
        />{/if}{/snippet}
    {#snippet tabs()}<Tabs label="Kinds of shares" tabs={KINDS} bind:value={kind} />{/snippet}
    {#key filter}<ShareList
        {filter}
        empty="There are none yet. Select a file or folder and choose “{kind === 'LINKS'
          ? 'Public link'
          : 'New cell'}”."
      />{/key}
  </Screen>
</Shell>
