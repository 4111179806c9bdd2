<script lang="ts">
  import { plural } from '../../core/format';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import Table from '../../ui/Table.svelte';
  import { accessOf } from './connectors';

  let { report }: { report: Promise<Schema<'ConnectorTestReport'>> } = $props();

  const reveal = (box: HTMLElement) => void box.scrollIntoView({ block: 'nearest' });
</script>

<div aria-live="polite">
  {#await report}
    <p class="soft" {@attach reveal}>{t`Testing the connection…`}</p>
  {:then { Users, Sample }}
    <div class="section" {@attach reveal}>
      <Outcome icon="good">
        <b class="strong">{t`The connection works.`}</b>
        {Users
          ? t`The directory has ${plural(Users, 'person', 'people')}.`
          : t`After saving, try signing in from a private window.`}
      </Outcome>
      {#if Sample.length}
        <Table label={t`Examples`} columns={[t`Examples`, t`Access`, t`Roles`]} rows={Sample}>
          {#snippet cells(person: Schema<'SamplePerson'>)}
            <td>{person.Name}<span class="detail">{person.Login}</span></td>
            <td>{accessOf(person)}</td>
            <td>{(person.Admitted && person.Roles.join(', ')) || '–'}</td>
          {/snippet}
        </Table>
      {/if}
    </div>
  {:catch error}
    <div {@attach reveal}><Problem {error} /></div>
  {/await}
</div>
