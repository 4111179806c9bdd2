<script lang="ts">
  import { t } from '../../language/language';
  import Problem from '../../ui/Problem.svelte';
  import Screen from '../../ui/Screen.svelte';
</script>

<Screen
  title={t`Office editing`}
  subtitle={t`People edit documents together in Collabora Online or OnlyOffice, which you run yourself.`}
>
  {#await import('./OfficeForm.svelte') then { default: OfficeForm }}
    <OfficeForm />
  {:catch error}<Problem {error} />{/await}
</Screen>
