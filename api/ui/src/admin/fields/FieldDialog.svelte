<script lang="ts">
  import {
    definitionOf,
    NAMESPACES_PATH,
    type Choice,
    type FieldDefinition,
  } from '../../files/fields/definitions';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import ChoicesField from './ChoicesField.svelte';
  import {
    AUDIENCES,
    audiencesOf,
    freeNameFor,
    policiesOf,
    randomSuffix,
    typeLabelOf,
    TYPES,
  } from './namespaces';

  interface Props {
    field?: FieldDefinition;
    /** All fields that exist. */
    fields: FieldDefinition[];
    onclose: () => void;
  }
  let { field, fields, onclose }: Props = $props();

  const stored = field?.stored;
  const suffix = randomSuffix();
  const firstChoices = field?.choices ?? [{ key: '', value: '' }];
  const form = $state({
    label: field?.label ?? '',
    type: field?.type ?? 'string',
    choices: structuredClone(firstChoices),
    isSearchable: stored?.Indexable ?? true,
    audiences: stored
      ? audiencesOf(stored)
      : { readers: 'profile:standard', editors: 'profile:standard' },
  });

  /** Nobody edits what they cannot see. */
  const editorsFor = (readers: string) =>
    Object.fromEntries(Object.entries(AUDIENCES).slice(Object.keys(AUDIENCES).indexOf(readers)));

  function setReaders(readers: string) {
    const { editors } = form.audiences!;
    form.audiences = { readers, editors: editors in editorsFor(readers) ? editors : readers };
  }

  /** A new choice is stored under its label, unless a renamed one still has that as its key. */
  function withKeys(choices: Choice[]) {
    const keys = choices.map(({ key }) => key);
    return choices.map((choice) => {
      const value = choice.value.trim();
      if (choice.key) return { ...choice, value };
      let key = value;
      for (let number = 2; keys.includes(key); number++) key = `${value} ${number}`;
      keys.push(key);
      return { key, value };
    });
  }

  function definition() {
    const keepsChoices = JSON.stringify(form.choices) === JSON.stringify(firstChoices);
    if (stored && keepsChoices) return stored.JsonDefinition;
    const { data, ...rest } = stored ? definitionOf(stored) : { data: undefined };
    const list = { ...(typeof data === 'object' && data), items: withKeys(form.choices) };
    const { type } = form;
    return JSON.stringify({ ...rest, type, data: type === 'choice' ? list : undefined });
  }

  const calls = $derived.by((): Call[] => {
    const namespace = {
      Namespace: field?.name ?? freeNameFor(form.label, suffix),
      Label: form.label.trim(),
      Order: stored?.Order ?? Math.max(0, ...fields.map((it) => it.stored.Order)) + 1,
      Indexable: form.isSearchable,
      JsonDefinition: definition(),
      Policies: form.audiences ? policiesOf(form.audiences) : stored?.Policies,
      // With this revision, a new field cannot replace one that has its name.
      Revision: stored?.Revision ?? '0',
    };
    return [['PUT', NAMESPACES_PATH, { Namespaces: [namespace] }]];
  });
</script>

<ChangeDialog
  title={field?.label ?? t`New field`}
  subtitle={field && typeLabelOf(field.type)}
  action={field ? t`Save field` : t`Create field`}
  {calls}
  values={form}
  {onclose}
>
  <TextField label={t`Name`} dir="auto" required pattern=".*\S.*" bind:value={form.label} />
  {#if !field}<SelectField
      label={t`Type`}
      hint={t`It can’t be changed later.`}
      options={TYPES}
      bind:value={form.type}
    />{/if}
  {#if form.type === 'choice'}<ChoicesField bind:choices={form.choices} />{/if}
  {#if form.audiences}
    <div class="two">
      <SelectField
        label={t`Can see`}
        options={AUDIENCES}
        bind:value={() => form.audiences!.readers, setReaders}
      />
      <SelectField
        label={t`Can edit`}
        options={editorsFor(form.audiences.readers)}
        bind:value={form.audiences.editors}
      />
    </div>
    <p class="small soft">
      {t`People also need access to the item.`}
      {#if form.audiences.readers === '*'}{t`“Everybody” includes external people, but no visitors of public links.`}{/if}
    </p>
  {:else}<p class="note">
      {t`A program has set who can see and edit this field. That stays as it is.`}
    </p>{/if}
  <Checkbox label={t`People can search by it`} bind:checked={form.isSearchable} />
</ChangeDialog>
