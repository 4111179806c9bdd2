<script lang="ts">
  import { post } from '../../core/api';
  import { report, toast } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { PROFILES } from '../../people/contacts';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Fold from '../../ui/Fold.svelte';
  import Screen from '../../ui/Screen.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import SettingsForm from './SettingsForm.svelte';

  const SHARING_LIMITS = [
    ['ExternalsPerUser', 'External contacts per person', '20'],
    ['LinkDaysDefault', 'Usual days of a link', 'No limit'],
    ['LinkDaysMax', 'Most days of a link', 'No limit'],
  ] as const;
  let recipient = $state('');

  const sendTest = () =>
    report('The test email wasn’t sent', async () => {
      await post('/a/skep/mail/test', { To: recipient });
      toast(`The mail server accepted a message for ${recipient}`);
    });
</script>

<Screen
  title="Settings"
  subtitle="These apply to the whole cluster. Addresses and certificates are in each node’s configuration file."
>
  <SettingsForm title="Sharing" path="/a/skep/share/rules">
    {#snippet fields(rules: Schema<'skepSharingRules'>)}
      <Checkbox
        label="People can create cells"
        bind:checked={() => !rules.NoCells, (can) => (rules.NoCells = !can)}
      />
      <Checkbox
        label="People can create public links"
        bind:checked={() => !rules.NoLinks, (can) => (rules.NoLinks = !can)}
      />
      <Checkbox label="Public links need a password" bind:checked={rules.ForcePassword} />
      <div class="three">
        {#each SHARING_LIMITS as [field, label, placeholder] (field)}<TextField
            {label}
            {placeholder}
            type="number"
            min="1"
            bind:value={() => rules[field] || null, (count) => (rules[field] = count ?? 0)}
          />{/each}
      </div>
    {/snippet}
  </SettingsForm>
  <SettingsForm title="Sign-in" path="/a/skep/sign-in/rules">
    {#snippet fields(rules: Schema<'SignInRulesMessage'>)}<Checkboxes
        label="Require two-step sign-in for these profiles"
        options={PROFILES}
        bind:value={rules.SecondFactorProfiles}
      />{/snippet}
  </SettingsForm>
  <SettingsForm title="Audit" path="/a/skep/audit/settings">
    {#snippet fields(audit: Schema<'AuditSettingsMessage'>)}
      <div class="two">
        <TextField
          label="Keep events for (days)"
          type="number"
          min="30"
          max="3650"
          required
          bind:value={audit.Days}
        />
        <SelectField
          label="Record"
          options={{
            none: 'Changes',
            downloads: 'Changes and downloads',
            all: 'Changes and all reads',
          }}
          bind:value={audit.Reads}
        />
      </div>
    {/snippet}
  </SettingsForm>
  <SettingsForm title="Email" path="/a/skep/mail">
    {#snippet fields(mail: Schema<'MailSettingsMessage'>)}
      <div class="three">
        <TextField label="SMTP server" placeholder="Email is off" bind:value={mail.Host} />
        <TextField label="Port" type="number" min="0" max="65535" required bind:value={mail.Port} />
        <SelectField
          label="Encryption"
          options={{ starttls: 'STARTTLS', tls: 'TLS', none: 'None' }}
          bind:value={mail.Security}
        />
      </div>
      <div class="two">
        <TextField label="SMTP username" bind:value={mail.User} />
        <TextField
          label="SMTP password"
          type="password"
          autocomplete="new-password"
          placeholder="Unchanged"
          bind:value={() => mail.Password ?? '', (typed) => (mail.Password = typed || null)}
        />
        <TextField label="Sender" bind:value={mail.From} />
        <TextField
          label="Address of this page"
          type="url"
          placeholder={location.origin}
          bind:value={mail.SiteUrl}
        />
      </div>
      <Fold label="Test the saved settings">
        <TextField label="Recipient" bind:value={recipient} />
        <div>
          <button class="btn btn-s" type="button" disabled={!recipient} onclick={sendTest}>
            Send a test email
          </button>
        </div>
      </Fold>
    {/snippet}
  </SettingsForm>
</Screen>
