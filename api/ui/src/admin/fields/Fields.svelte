<script lang="ts">
  import { liveResource } from '../../core/changes.svelte';
  import { openDialog } from '../../core/overlays.svelte';
  import {
    listFields,
    NAMESPACES_PATH,
    type FieldDefinition,
  } from '../../files/fields/definitions';
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Table from '../../ui/Table.svelte';
  import { send } from '../calls';
  import { asking, editing } from '../menu';
  import FieldDialog from './FieldDialog.svelte';
  import { AUDIENCES, audiencesOf, typeLabelOf } from './namespaces';

  const defined = liveResource(listFields);
  const fields = $derived(defined.value ?? []);

  const edit = (field: FieldDefinition) => openDialog(FieldDialog, { field, fields });

  function move(from: number, to: number) {
    const Namespaces = fields
      .toSpliced(from, 1)
      .toSpliced(to, 0, fields[from])
      .flatMap(({ stored }, index) =>
        stored.Order === index + 1 ? [] : { ...stored, Order: index + 1 },
      );
    return send([['PUT', NAMESPACES_PATH, { Namespaces }]]);
  }

  function menu(field: FieldDefinition) {
    const at = fields.indexOf(field);
    const removal = { Operation: 'DELETE', Namespaces: [{ Namespace: field.name }] };
    return {
      name: field.label,
      entries: [
        editing(() => edit(field)),
        at > 0 && { label: t`Move up`, icon: 'up', run: () => move(at, at - 1) },
        at < fields.length - 1 && {
          label: t`Move down`,
          icon: 'down',
          run: () => move(at, at + 1),
        },
        asking({
          label: t`Remove field`,
          name: field.label,
          text: t`Nobody sees its values any more. A new field of the same name starts empty.`,
          call: ['PUT', NAMESPACES_PATH, removal],
        }),
      ],
    };
  }
</script>

<Screen
  title={t`Fields`}
  subtitle={t`People fill these in for files and folders, such as a client or a deadline, and search by them.`}
>
  {#snippet actions()}<button
      class="btn btn-main"
      disabled={!defined.value}
      onclick={() => openDialog(FieldDialog, { fields })}
    >
      <Icon name="plus" />{t`New field`}
    </button>{/snippet}
  <Loaded resource={defined}>
    <Table
      label={t`Fields`}
      columns={[t`Name`, t`Type`, t`Can see`, t`Can edit`, t`Searchable`]}
      rows={fields}
      empty={t`There are no fields yet.`}
      {menu}
    >
      {#snippet cells(field: FieldDefinition)}
        {const audiences = $derived(audiencesOf(field.stored))}
        <td>
          <button class="row-link" onclick={() => edit(field)}><bdi>{field.label}</bdi></button>
          <span class="detail mono">{field.name}</span>
        </td>
        <td>{typeLabelOf(field.type)}</td>
        <td>{audiences ? AUDIENCES[audiences.readers] : t`Set by a program`}</td>
        <td>{audiences ? AUDIENCES[audiences.editors] : t`Set by a program`}</td>
        <td>{field.stored.Indexable ? t`Yes` : t`No`}</td>
      {/snippet}
    </Table>
  </Loaded>
</Screen>
