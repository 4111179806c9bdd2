<!-- The suggestions of a text field. The focus stays in that field. -->
<script lang="ts">
  import { t } from '../language/language';
  import type { Party } from './contacts';
  import PartyName from './PartyName.svelte';

  interface Props {
    /** The id of the list. An option's id adds a dash and its index. */
    id: string;
    options: Party[];
    active: number;
    loginPrefix?: string;
    onpick: (party: Party) => void;
  }
  let { id, options, active, loginPrefix = '', onpick }: Props = $props();

  const ownerOf = ({ Mine, Owner }: Party) =>
    Mine ? '' : t`by ${Owner || t`somebody whom you can’t see`}`;
</script>

<div {id} class="suggestions" role="listbox" aria-label={t`Suggestions`} hidden={!options.length}>
  {#each options as party, index (party.Uuid)}
    <button
      class="line"
      type="button"
      role="option"
      tabindex="-1"
      id="{id}-{index}"
      aria-selected={index === active}
      onmousedown={(event) => event.preventDefault()}
      onclick={() => onpick(party)}
    >
      <PartyName {party} /><span class="small soft clip">
        {party.Kind === 'team' ? ownerOf(party) : `${loginPrefix}${party.Login ?? ''}`}
      </span>
    </button>
  {/each}
</div>
