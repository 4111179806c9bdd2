<script lang="ts">
  import { toggled } from '../../core/forms';
  import { idAt } from '../../core/item-id';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import { listRoles, PROFILES, subjectOf } from '../../people/contacts';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import SubjectName from '../../people/SubjectName.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Dialog from '../../ui/Dialog.svelte';
  import Field from '../../ui/Field.svelte';
  import Fold from '../../ui/Fold.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import PathField from '../../ui/PathField.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import ConditionFields from './ConditionFields.svelte';
  import { FILE_ACTIONS, ON_GRANTS, type Draft } from './rules';

  const CROWDS = {
    '*': t`Everyone`,
    ...Object.fromEntries(Object.entries(PROFILES).map(([id, label]) => [`profile:${id}`, label])),
  };

  interface Props {
    draft: Draft;
    ondraft: (draft: Draft) => void;
    onclose: () => void;
  }
  let { draft, ondraft, onclose }: Props = $props();

  const kind = draft.group.ResourceGroup;
  const crowds = {
    ...CROWDS,
    // Visitors do not sign in, so a rule on sign-ins would not affect them.
    ...(kind !== 'oidc' && { 'link:<.+>': t`Link visitors` }),
    ...(kind === 'acl' && { [ON_GRANTS]: t`Access that uses this policy` }),
  };
  const rule = $state(structuredClone(draft.rule));
  const api = $state({ actions: rule.actions.join(' '), resources: rule.resources.join('\n') });
  const roles = resource(listRoles);
  let path = $state('');
  const shown = $derived(
    kind === 'rest'
      ? {
          ...rule,
          actions: api.actions.split(' ').filter(Boolean),
          resources: api.resources.split('\n').filter(Boolean),
        }
      : rule,
  );

  async function onsubmit() {
    if (path) rule.resources = [`acl:${await idAt(path)}`];
    ondraft({ group: draft.group, rule: $state.snapshot(shown) });
  }
</script>

<Dialog
  title={draft.group.Policies.length ? t`Edit rule` : t`New rule`}
  subtitle={t`You see what it would have done before you save it.`}
  action={t`Try rule`}
  wide
  disabled={!rule.subjects.length || !rule.actions.length}
  {onsubmit}
  values={[shown, path]}
  {onclose}
>
  <TextField
    label={t`Name`}
    required
    placeholder={t`Evenings are read-only for contractors`}
    bind:value={rule.description}
  />
  {#if kind === 'acl'}
    <Checkboxes
      label={rule.effect === 'deny' ? t`Block` : t`Allow`}
      options={FILE_ACTIONS}
      bind:value={rule.actions}
    />
    <PathField
      label={t`In this folder`}
      hint={rule.resources.includes('acl')
        ? t`Leave it empty for all files.`
        : t`Leave it empty to keep the present folder.`}
      bind:value={path}
    />
  {:else}<SelectField
      label={t`Effect`}
      options={{ deny: t`Block`, allow: t`Allow` }}
      bind:value={rule.effect}
    />{/if}
  {#if kind === 'rest'}
    <TextField
      label={t`HTTP methods`}
      required
      hint={t`Separate them with spaces. <.+> stands for all.`}
      bind:value={api.actions}
    />
    <Field label={t`Addresses`} hint={t`One per line, such as rest:/share<.*> or dav:<.*>`}>
      <textarea class="input mono" rows="3" required bind:value={api.resources}></textarea>
    </Field>
  {/if}
  <Checkboxes label={t`For`} options={crowds} bind:value={rule.subjects} />
  <PartyPicker
    label={t`Add a person, group or role`}
    except={rule.subjects.map((subject) => subject.split(':')[1])}
    extra={roles.value?.map((role) => ({ ...role, Kind: 'role' }))}
    onpick={(party) => rule.subjects.push(subjectOf(party))}
  />
  {#each rule.subjects.filter((subject) => !(subject in crowds)) as subject}
    <div class="line">
      <span class="grow"><SubjectName {subject} withLogin /></span><IconButton
        icon="close"
        small
        label={t`Remove from the rule`}
        onclick={() => (rule.subjects = toggled(rule.subjects, subject))}
      />
    </div>
  {/each}
  <ConditionFields
    onFiles={kind === 'acl' && rule.effect === 'deny'}
    bind:conditions={rule.conditions}
  />
  <Fold label={t`As JSON`}><CopyBox label={t`Rule`} text={JSON.stringify(shown, null, 2)} /></Fold>
</Dialog>
