<!-- Edits who can see and edit a person, team, cell or public link. -->
<script lang="ts">
  import { changed } from '../core/changes.svelte';
  import { mergedList } from '../core/forms';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import Icon from '../ui/Icon.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import { subjectOf, type VisibilityRow } from './contacts';
  import PartyPicker from './PartyPicker.svelte';
  import SubjectName from './SubjectName.svelte';

  const COLLEAGUES = 'profile:standard';
  const VERBS = { READ: 'see', WRITE: 'edit' };

  interface Props {
    name: string;
    /** Completes the sentence "These people can see …". */
    seen: string;
    /** Completes the sentence "Those who can edit may change …". */
    edited: string;
    isTeam?: boolean;
    of: { Policies?: VisibilityRow[] | null; PoliciesContextEditable: boolean };
    /** Reads the rules again, because somebody else may have changed them. */
    load: () => Promise<Props['of']>;
    save: (rows: VisibilityRow[]) => Promise<unknown>;
    onclose: () => void;
  }
  let { name, seen, edited, isTeam = false, of, load, save, onclose }: Props = $props();

  const id = $props.id();
  const isEditable = of.PoliciesContextEditable;
  const shown = of.Policies ?? [];
  let rows = $state([...shown]);
  let subjects = $state([...new Set([...rows.map((row) => row.Subject), COLLEAGUES])]);

  const rowsFor = (subject: string, action: string) =>
    rows.filter((row) => row.Subject === subject && [action, 'OWNER', 'ANY'].includes(row.Action));

  function allow(Subject: string, Action: string, isAllowed: boolean) {
    rows = rows.filter((row) => row.Subject !== Subject || row.Action !== Action);
    if (isAllowed) rows.push({ Subject, Action, Effect: 'allow' } as VisibilityRow);
    if (!subjects.includes(Subject)) subjects.push(Subject);
    // Nobody can edit what they cannot see.
    if (Action === 'WRITE' && isAllowed && !rowsFor(Subject, 'READ').length)
      allow(Subject, 'READ', true);
  }

  async function onsubmit() {
    const lists = { shown, edited: rows, latest: (await load()).Policies ?? [] };
    await save(mergedList(lists, (row) => `${row.Subject} ${row.Action} ${row.Effect}`));
    changed();
  }
</script>

<Dialog
  title={t`Visibility of ${name}`}
  action={isEditable ? t`Save visibility` : undefined}
  {onsubmit}
  values={rows}
  {onclose}
>
  <table class="rules">
    <thead>
      <tr>
        <th>{t`Who`}</th>{#each Object.values(VERBS) as verb}<th class="mid" id="{id}-{verb}">
            {verb === 'see' ? t`Can see` : t`Can edit`}
          </th>{/each}
      </tr>
    </thead>
    <tbody>
      {#each subjects as subject, index (subject)}
        <tr>
          <td id="{id}-{index}"><SubjectName {subject} withLogin /></td>
          {#each Object.entries(VERBS) as [action, verb] (action)}
            {const found = $derived(rowsFor(subject, action))}
            <td class="mid">
              {#if found.some((row) => row.Effect === 'deny')}<span class="is-bad">
                  {t`blocked`}
                </span>
              {:else if found.some((row) => row.Locked || row.Action !== action)}<span
                  class="faint"
                >
                  <Icon name="lock" small />
                  {t`always`}
                </span>
              {:else}<input
                  class="tick"
                  type="checkbox"
                  aria-labelledby="{id}-{index} {id}-{verb}"
                  disabled={!isEditable}
                  bind:checked={() => found.length > 0, (on) => allow(subject, action, on)}
                />{/if}
            </td>
          {/each}
        </tr>
      {/each}
    </tbody>
  </table>
  {#if isEditable}<PartyPicker
      except={subjects.map((subject) => subject.split(':')[1])}
      onpick={(party) => allow(subjectOf(party), 'READ', true)}
    />{/if}
  <Outcome icon="eye">
    <b class="strong">
      {t`${
        rowsFor(COLLEAGUES, 'READ').some((row) => row.Effect === 'allow')
          ? t`All colleagues`
          : t`The people chosen here`
      } can see ${seen}.`}
    </b>
    {#if isTeam}{t`Anyone who can edit this team can join it, and open its cells.`}
    {:else}{t`Those who can edit may change ${edited}.`}
      {t`This doesn’t give anyone access to files.`}{/if}
  </Outcome>
</Dialog>

<style>
  td :global(bdi) {
    display: block;
  }
  td :global(bdi::first-letter) {
    text-transform: uppercase;
  }
</style>
