<script lang="ts">
  import { patch, put } from '../core/api';
  import { changed } from '../core/changes.svelte';
  import { plural } from '../core/format';
  import { randomUuid, toggled } from '../core/forms';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import TextField from '../ui/TextField.svelte';
  import type { Party } from './contacts';
  import PartyName from './PartyName.svelte';
  import PartyPicker from './PartyPicker.svelte';

  interface Props {
    team?: Party;
    members?: Party[];
    onclose: () => void;
  }
  let { team, members: stored = [], onclose }: Props = $props();

  const id = team?.Uuid ?? randomUuid();
  let name = $state(team?.Label ?? '');
  let members = $state.raw(stored);

  const missing = (from: Party[], among: Party[]) =>
    among.map(({ Uuid }) => Uuid).filter((id) => !from.some(({ Uuid }) => Uuid === id));

  async function onsubmit() {
    await put(`/a/role/${id}`, { Label: name, IsTeam: true });
    const [Add, Remove] = [missing(stored, members), missing(members, stored)];
    if (Add.length || Remove.length) await patch(`/a/skep/team/${id}/members`, { Add, Remove });
    changed();
  }
</script>

<Dialog
  title={team ? t`Edit ${team.Label}` : t`New team`}
  action={team ? t`Save team` : t`Create team`}
  {onsubmit}
  values={[name, members]}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={name} />
  <PartyPicker
    label={t`Add a person`}
    onlyPeople
    except={members.map(({ Uuid }) => Uuid)}
    onpick={(party) => (members = [...members, party])}
  />
  <ul class="people">
    {#each members as party (party.Uuid)}
      <li>
        <PartyName {party} withLogin /><IconButton
          icon="close"
          small
          label={t`Remove ${party.Label}`}
          onclick={() => (members = toggled(members, party))}
        />
      </li>
    {/each}
  </ul>
  <Outcome icon="people">
    <b class="strong">{t`The team has ${plural(members.length, 'member')}.`}</b>
    {t`They have access to every cell that the team is added to.`}
  </Outcome>
</Dialog>
