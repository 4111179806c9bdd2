<script lang="ts">
  import { liveResource } from '../core/changes.svelte';
  import { formatList, plural } from '../core/format';
  import { debounced } from '../core/forms';
  import { openDialog } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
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
    { id: 'people', label: t`People` },
    { id: 'teams', label: t`Teams` },
    { id: 'groups', label: t`Groups` },
    { id: 'external', label: t`External` },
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

<Shell title={t`Contacts`}>
  <Screen title={t`Contacts`}>
    {#snippet actions()}
      {#if !session.user.isExternal}
        <button
          class="btn"
          onclick={() => openDialog(TeamDialog, {}, () => show({ kind: 'teams', search: '' }))}
        >
          <Icon name="people" />{t`New team`}
        </button>
        <button
          class="btn btn-main"
          onclick={() =>
            openDialog(ExternalDialog, {}, () => show({ kind: 'external', search: '' }))}
        >
          <Icon name="person-add" />{t`New external contact`}
        </button>
      {/if}
    {/snippet}
    {#snippet tabs()}<Tabs
        label={t`Kinds of contacts`}
        tabs={KINDS}
        bind:value={() => filter.kind, (kind) => show({ kind })}
      />{/snippet}
    <label class="search">
      <Icon name="search" small /><input
        aria-label={t`Search contacts`}
        placeholder={t`Search contacts`}
        bind:value={() => filter.search, (search) => show({ search })}
      />
    </label>
    <div class="line wrap alphabet" role="group" aria-label={t`Jump to a name`}>
      {#each 'abcdefghijklmnopqrstuvwxyz' as letter (letter)}
        <button
          class="btn-icon btn-icon-s small"
          aria-pressed={filter.after === letter}
          onclick={() => show({ after: letter })}
        >
          {letter.toUpperCase()}
        </button>
      {/each}
    </div>
    <Loaded resource={page}>
      {#snippet children({ Contacts, Next, Externals })}
        <Table
          label={t`Contacts`}
          columns={[t`Name`, filter.kind === 'teams' ? t`Members` : t`Email`, t`Shared cells`]}
          rows={Contacts}
          empty={filter.search || filter.after.length === 1
            ? t`Nobody matches “${filter.search || filter.after.toUpperCase()}”.`
            : t`You can’t see anybody here yet.`}
        >
          {#snippet cells(contact)}
            <td>
              <button
                class="row-link line"
                aria-current={contact === chosen}
                onclick={() => (chosenId = contact.Uuid)}
              >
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
          {#if filter.after}<button class="btn" onclick={() => show({})}>
              {t`First page`}
            </button>{/if}
          {#if Next}<button class="btn" onclick={() => show({ after: Next })}>
              {t`Next page`}
            </button>{/if}
          {#if filter.kind === 'external'}<p class="small faint">
              {t`You have added ${Externals.Used} of ${Externals.Max} external contacts.`}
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

<style>
  .alphabet {
    gap: 0;
  }
</style>
