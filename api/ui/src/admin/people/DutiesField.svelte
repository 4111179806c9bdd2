<!-- The parts of an administrator's work that a role gives. -->
<script lang="ts">
  import { toggled } from '../../core/forms';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import { DUTY_NAMES, type Duty } from './duties';

  let { value = $bindable() }: { value: Duty[] } = $props();

  const HINTS: [Duty, string][] = [
    [
      'help-desk',
      t`Disables and signs out people, sets their quotas, and sends invitations and password resets.`,
    ],
    ['auditor', t`Reads the audit log, all shares, and who may do what, with the names of files.`],
  ];
</script>

<fieldset class="plain">
  <legend class="label">{t`Duties`}</legend>
  {#each HINTS as [duty, hint] (duty)}
    <Checkbox
      label={DUTY_NAMES[duty]}
      {hint}
      bind:checked={() => value.includes(duty), () => (value = toggled(value, duty))}
    />
  {/each}
  <p class="small soft">{t`No duty opens anybody’s files. External users get none.`}</p>
</fieldset>
