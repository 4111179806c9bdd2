<script lang="ts">
  import { get } from '../../core/api';
  import { randomUuid } from '../../core/forms';
  import { t } from '../../language/language';
  import { PROFILES, type Role } from '../../people/contacts';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { refuseIfChanged } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import DutiesField from './DutiesField.svelte';
  import KeepApartField from './KeepApartField.svelte';

  let { role, onclose }: { role?: Role; onclose: () => void } = $props();

  const id = role?.Uuid ?? randomUuid();
  const formOf = (role?: Role) => ({
    Label: role?.Label ?? '',
    Duties: role?.Duties ?? [],
    KeepApart: role?.KeepApart ?? false,
    SeesEverybody: role?.SeesEverybody ?? false,
    AutoApplies: role?.AutoApplies ?? [],
    ForceOverride: role?.ForceOverride ?? false,
  });
  const form = $state(formOf(role));

  async function check() {
    if (role) refuseIfChanged(formOf(role), formOf(await get<Role>(`/a/role/${id}`)));
  }
</script>

<ChangeDialog
  title={role?.Label ?? t`New role`}
  action={role ? t`Save role` : t`Create role`}
  calls={[['PUT', `/a/role/${id}`, form]]}
  {check}
  values={form}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={form.Label} />
  <DutiesField bind:value={form.Duties} />
  <KeepApartField bind:checked={form.KeepApart} bind:seesEverybody={form.SeesEverybody} />
  <Checkboxes
    label={t`Everyone with these profiles has it`}
    options={PROFILES}
    bind:value={form.AutoApplies}
  />
  <Checkbox
    label={t`It overrides access that a person was given directly`}
    bind:checked={form.ForceOverride}
  />
</ChangeDialog>
