<!-- Suggests people while a word that starts with @ is being typed into `field`. -->
<script lang="ts">
  import { on } from 'svelte/events';
  import { resource } from '../core/resource.svelte';
  import type { Party } from '../people/contacts';
  import PartyOptions from '../people/PartyOptions.svelte';
  import { mentionable, type CellMember } from './mentionable';

  let { field, members }: { field: HTMLTextAreaElement; members?: CellMember[] } = $props();

  const id = $props.id();
  let word = $state<string>();
  let active = $state(0);
  const found = resource(async (signal) =>
    word === undefined ? [] : mentionable(word, members, signal),
  );
  const options = $derived(word === undefined ? [] : (found.value ?? []));

  function look() {
    word = /(?:^|[\s([,;"'„“‘«])@(\S*)$/.exec(field.value.slice(0, field.selectionStart))?.[1];
    active = 0;
  }

  function pick({ Login }: Party) {
    const caret = field.selectionStart;
    const rest = /^[^\s)\],;"“”»]* ?/.exec(field.value.slice(caret))![0];
    field.setRangeText(`${Login} `, caret - word!.length, caret + rest.length, 'end');
    field.dispatchEvent(new Event('input', { bubbles: true }));
  }

  function onkeydown(event: KeyboardEvent) {
    if (['ArrowLeft', 'ArrowRight', 'Home', 'End'].includes(event.key)) word = undefined;
    if (!options.length || event.shiftKey) return;
    // After a whole username, Enter sends the message.
    if (event.key === 'Enter' && options[active]?.Login === word) return void (word = undefined);
    if (event.key === 'ArrowDown') active = (active + 1) % options.length;
    else if (event.key === 'ArrowUp') active = (active || options.length) - 1;
    else if (event.key === 'Escape') word = undefined;
    else if (!['Enter', 'Tab'].includes(event.key)) return;
    else if (!found.loading) pick(options[active] ?? options[0]);
    event.preventDefault();
    event.stopPropagation();
  }

  $effect(() => on(field, 'input', look));
  $effect(() => on(field, 'click', look));
  $effect(() => on(field, 'blur', () => (word = undefined)));
  $effect(() => on(field, 'keydown', onkeydown, { capture: true }));
  // The field is emptied without an event when a message is sent.
  $effect(() => on(field, 'keyup', () => field.value || look()));
  $effect(() => {
    field.setAttribute('aria-controls', id);
    field.setAttribute('aria-activedescendant', options[active] ? `${id}-${active}` : '');
  });
</script>

<div><PartyOptions {id} {options} {active} loginPrefix="@" onpick={pick} /></div>

<style>
  div {
    position: absolute;
    inset: auto 0 calc(100% + 6px);
    z-index: 3;
    border-radius: var(--radius-3);
    background: var(--float);
  }
</style>
