<!-- A combobox that searches Contacts. Text that is left in it keeps its form from being sent. -->
<script lang="ts">
  import { debounced } from '../core/forms';
  import { resource } from '../core/resource.svelte';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import { isPerson, type Party } from './contacts';
  import PartyOptions from './PartyOptions.svelte';

  const SHOWN_MAX = 6;
  interface Props {
    label?: string;
    onlyPeople?: boolean;
    /** The ids that are not offered. */
    except?: string[];
    /** Choices that are not in Contacts. */
    extra?: Party[];
    onpick: (party: Party) => void;
  }
  let {
    label = t`Add a person, team or group`,
    onlyPeople,
    except = [],
    extra = [],
    onpick,
  }: Props = $props();

  const id = $props.id();
  let text = $state('');
  let active = $state(0);

  const found = resource(async (signal): Promise<Party[]> => {
    if (!text) return [];
    const path = `/a/skep/contacts?kind=all&search=${encodeURIComponent(text)}`;
    const { Contacts } = await debounced<Schema<'ContactsPage'>>(path, undefined, signal);
    return [
      ...extra.filter(({ Label }) => Label.toLowerCase().includes(text.toLowerCase())),
      ...Contacts,
    ];
  });
  const options = $derived(
    (found.value ?? [])
      .filter((party) => !except.includes(party.Uuid) && (!onlyPeople || isPerson(party)))
      .slice(0, SHOWN_MAX),
  );

  function pick(party: Party) {
    text = '';
    onpick(party);
  }

  function onkeydown(event: KeyboardEvent) {
    if (!text) return;
    if (event.key === 'ArrowDown') active = Math.min(active + 1, options.length - 1);
    else if (event.key === 'ArrowUp') active = Math.max(active - 1, 0);
    else if (event.key === 'Escape') text = '';
    else if (event.key !== 'Enter') return;
    else if (options[active] && !found.loading) pick(options[active]);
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
      oninput={() => (active = 0)}
      {onkeydown}
      {@attach (input) =>
        input.setCustomValidity(
          text.trim() && t`Choose somebody from the list, or clear this field.`,
        )}
    />
  </div>
  <PartyOptions {id} {options} {active} onpick={pick} />
  <Problem error={found.error} retry={found.refresh} />
  {#if text && !found.loading && !found.error && !options.length}<p
      class="small soft"
      role="status"
    >
      {t`Nobody else in Contacts matches “${text}”.`}
    </p>{/if}
</div>

<style>
  input:focus-visible {
    box-shadow: none;
  }
</style>
