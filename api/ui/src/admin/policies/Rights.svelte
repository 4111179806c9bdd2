<!-- The questions about rights without the security policies, which an auditor does not edit. -->
<script lang="ts">
  import { t } from '../../language/language';
  import Screen from '../../ui/Screen.svelte';
  import WhoCan from './WhoCan.svelte';

  let isAsking = $state(true);
</script>

<Screen title={t`Who may do what`}>
  {#snippet actions()}
    {#if !isAsking}<button class="btn" onclick={() => (isAsking = true)}>{t`Who can…`}</button>{/if}
  {/snippet}
  <p class="soft">
    {t`Name a person and an item to see their rights and the reasons. You can also type the path of an item that you can’t open, as “All shares” shows it.`}
  </p>
</Screen>
{#if isAsking}<WhoCan onclose={() => (isAsking = false)} />{/if}
