<script lang="ts">
  import { randomUuid } from '../../core/forms';
  import { PROFILES, type Role } from '../../people/contacts';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import TextField from '../../ui/TextField.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { role, onclose }: { role?: Role; onclose: () => void } = $props();

  const id = role?.Uuid ?? randomUuid();
  const form = $state({
    Label: role?.Label ?? '',
    AutoApplies: role?.AutoApplies ?? [],
    ForceOverride: role?.ForceOverride ?? false,
  });
</script>

<ChangeDialog
  title={role?.Label ?? 'New role'}
  action={role ? 'Save role' : 'Create role'}
  calls={[['PUT', `/a/role/${id}`, form]]}
  {onclose}
>
  <TextField label="Name" required bind:value={form.Label} />
  <Checkboxes
    label="Everyone with these profiles has it"
    options={PROFILES}
    bind:value={form.AutoApplies}
  />
  <Checkbox
    label="It overrides access that a person was given directly"
    bind:checked={form.ForceOverride}
  />
</ChangeDialog>
