<!-- A combobox that searches Contacts. Text that is left in it keeps its form from being sent. -->
<script lang="ts">
  import { debounced } from '../core/forms';
  import { openDialog, report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import { isPerson, type Party } from './contacts';
  import PartyOptions from './PartyOptions.svelte';
  import { typedAddress, type TypedAddress } from './typed-address';

  const SHOWN_MAX = 6;
  interface Props {
    label?: string;
    onlyPeople?: boolean;
    /** Offers to make an external contact of an address that nobody has. */
    invitesAddresses?: boolean;
    /** The ids that are not offered. */
    except?: string[];
    /** Choices that are not in Contacts. */
    extra?: Party[];
    onpick: (party: Party) => void;
  }
  let {
    label = t`Add a person, team or group`,
    onlyPeople,
    invitesAddresses,
    except = [],
    extra = [],
    onpick,
  }: Props = $props();

  const id = $props.id();
  let text = $state('');
  let input: HTMLInputElement;
  const address = $derived(typedAddress(text));
  // Anybody can enter any address in their profile, so Enter alone never takes its holder.
  const firstActive = () => (text.normalize('NFKC').includes('@') ? -1 : 0);
  let active = $state(0);

  const found = resource(async (signal) => {
    const search = (address?.email ?? text.trim()).toLowerCase();
    if (!search) return undefined;
    const path = `/a/skep/contacts?kind=all&search=${encodeURIComponent(search)}`;
    const { Contacts, Externals } = await debounced<Schema<'ContactsPage'>>(
      path,
      undefined,
      signal,
    );
    const isKnown = Contacts.some(({ Email }) => Email.toLowerCase() === search);
    return {
      parties: [...extra.filter(({ Label }) => Label.toLowerCase().includes(search)), ...Contacts],
      canInvite: !isKnown && Externals.Max > 0,
    };
  });
  const stranger = $derived(
    invitesAddresses && !found.loading && !found.error && found.value?.canInvite
      ? address
      : undefined,
  );
  const options = $derived(
    (found.value?.parties ?? [])
      .filter((party) => !except.includes(party.Uuid) && (!onlyPeople || isPerson(party)))
      .slice(0, SHOWN_MAX),
  );

  function pick(party: Party) {
    text = address?.rest ?? '';
    active = firstActive();
    onpick(party);
  }

  function invite(address: TypedAddress) {
    // The button goes away, so the focus could not return to it.
    input.focus();
    void report(t`That didn't work`, async () => {
      const { default: ExternalDialog } = await import('./ExternalDialog.svelte');
      openDialog(ExternalDialog, { address, oncreated: pick });
    });
  }

  function onkeydown(event: KeyboardEvent) {
    if (!text) return;
    if (event.key === 'ArrowDown') active = Math.min(active + 1, options.length - 1);
    else if (event.key === 'ArrowUp') active = Math.max(active - 1, 0);
    else if (event.key === 'Escape') text = '';
    else if (event.key !== 'Enter') return;
    else if (options[active] && !found.loading) pick(options[active]);
    else if (stranger) invite(stranger);
    event.preventDefault();
  }
</script>

<div class="field">
  <div class="search">
    <Icon name="search" small />
    <input
      role="combobox"
      autocomplete="off"
      aria-label={label}
      placeholder={label}
      aria-controls={id}
      aria-expanded={options.length > 0}
      aria-activedescendant={options[active] && `${id}-${active}`}
      bind:value={text}
      bind:this={input}
      oninput={() => (active = firstActive())}
      {onkeydown}
      {@attach (input) =>
        input.setCustomValidity(
          text.trim() && t`Choose somebody from the list, or clear this field.`,
        )}
    />
  </div>
  <PartyOptions {id} {options} {active} onpick={pick} />
  <Problem error={found.error} retry={found.refresh} />
  {#if stranger}
    <p class="note" role="status">
      <span class="grow anywhere">{t`Nobody in Contacts has the address ${stranger.email}.`}</span>
      <button class="btn btn-s" type="button" onclick={() => invite(stranger)}>
        {t`Invite as external contact`}
      </button>
    </p>
  {:else if text.trim() && !found.loading && !found.error && !options.length}<p
      class="small soft"
      role="status"
    >
      {t`Nobody else in Contacts matches “${text}”.`}
    </p>{/if}
</div>

<style>
  .note {
    flex-wrap: wrap;
  }
  .note > span {
    flex-basis: 200px;
  }
  input:focus-visible {
    box-shadow: none;
  }
</style>
