<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { formatList, plural } from '../core/format';
  import { debounced } from '../core/forms';
  import { openDialog } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import Shell from '../shell/Shell.svelte';
  import Icon from '../ui/Icon.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import Screen from '../ui/Screen.svelte';
  import Table from '../ui/Table.svelte';
  import Tabs from '../ui/Tabs.svelte';
  import ContactPanel from './ContactPanel.svelte';
  import ExternalDialog from './ExternalDialog.svelte';
  import PartyName from './PartyName.svelte';
  import TeamDialog from './TeamDialog.svelte';

  const KINDS = [
    { id: 'people', label: 'People' },
    { id: 'teams', label: 'Teams' },
    { id: 'groups', label: 'Groups' },
    { id: 'external', label: 'External' },
  ];

  let filter = $state.raw({ kind: 'people', search: '', after: '' });
  let chosenId = $state<string>();

  const page = liveResource((signal) =>
    debounced<Schema<'ContactsPage'>>(
      `/a/skep/contacts?${new URLSearchParams(filter)}`,
      undefined,
      signal,
    ),
  );
  const chosen = $derived(page.value?.Contacts.find(({ Uuid }) => Uuid === chosenId));
  const show = (change: Partial<typeof filter>) => (filter = { ...filter, after: '', ...change });
</script>

<Shell title="Contacts">
  <Screen title="Contacts">
    {#snippet actions()}
      <button
        class="btn"
        onclick={() => openDialog(TeamDialog, {}, () => show({ kind: 'teams', search: '' }))}
      >
        <Icon name="people" />New team
      </button>
      <button
        class="btn btn-main"
        onclick={() => openDialog(ExternalDialog, {}, () => show({ kind: 'external', search: '' }))}
      >
        <Icon name="person-add" />New external contact
      </button>
    {/snippet}
    {#snippet tabs()}<Tabs
        label="Kinds of contacts"
        tabs={KINDS}
        bind:value={() => filter.kind, (kind) => show({ kind })}
      />{/snippet}
    <label class="search">
      <Icon name="search" small /><input
        aria-label="Search contacts"
        placeholder="Search contacts"
        bind:value={() => filter.search, (search) => show({ search })}
      />
    </label>
    <Loaded resource={page}>
      {#snippet children({ Contacts, Next, Externals })}
        <Table
          label="Contacts"
          columns={['Name', 'Details', 'Shared cells']}
          rows={Contacts}
          empty={filter.search
            ? `Nobody matches “${filter.search}”.`
            : 'You can’t see anybody here yet.'}
        >
          {#snippet cells(contact)}
            <td>
              <button class="row-link line" onclick={() => (chosenId = contact.Uuid)}>
                <PartyName party={contact} />
              </button>
            </td>
            <td class="soft">
              {contact.Kind === 'team' ? plural(contact.Members ?? 0, 'member') : contact.Email}
            </td>
            <td class="soft">{formatList(contact.Cells.map((cell) => cell.Label))}</td>
          {/snippet}
        </Table>
        <div class="line">
          {#if filter.after}<button class="btn" onclick={() => show({})}>First page</button>{/if}
          {#if Next}<button class="btn" onclick={() => show({ after: Next })}>
              Next page
            </button>{/if}
          {#if filter.kind === 'external'}<p class="small faint">
              You have added {Externals.Used} of {Externals.Max} external contacts.
            </p>{/if}
        </div>
      {/snippet}
    </Loaded>
  </Screen>
  {#if chosen}{#key chosenId}<ContactPanel
        contact={chosen}
        onclose={() => (chosenId = undefined)}
      />{/key}{/if}
</Shell>
