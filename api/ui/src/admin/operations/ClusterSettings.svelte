<script lang="ts">
  import { post } from '../../core/api';
  import { report, toast } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { PROFILES } from '../../people/contacts';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Checkboxes from '../../ui/Checkboxes.svelte';
  import Field from '../../ui/Field.svelte';
  import Fold from '../../ui/Fold.svelte';
  import PathField from '../../ui/PathField.svelte';
  import Screen from '../../ui/Screen.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import FaceFields from './FaceFields.svelte';
  import LogoField from './LogoField.svelte';
  import NodeSetups from './NodeSetups.svelte';
  import OwnAddress from './OwnAddress.svelte';
  import SettingsForm from './SettingsForm.svelte';

  const SHARING_LIMITS = [
    ['ExternalsPerUser', t`External contacts per person`, '20'],
    ['LinkDaysDefault', t`Link duration (days)`, t`No limit`],
    ['LinkDaysMax', t`Longest link (days)`, t`No limit`],
  ] as const;
  let recipient = $state('');

  const sendTest = () =>
    report(t`The test email wasn’t sent`, async () => {
      await post('/a/skep/mail/test', { To: recipient });
      toast(t`The mail server accepted a message for ${recipient}`);
    });
</script>

<Screen
  title={t`Settings`}
  subtitle={t`These apply to the whole cluster. Addresses and certificates are in each node’s configuration file.`}
>
  <SettingsForm
    title={t`Organisation`}
    action={t`Save organisation settings`}
    path="/a/skep/organisation"
  >
    {#snippet fields(organisation: Schema<'skepOrganisation'>)}
      <TextField
        label={t`Name of the organisation`}
        maxlength={60}
        hint={t`The name and logo appear here, at sign-in and on public links.`}
        bind:value={organisation.Name}
      />
      <LogoField bind:value={organisation.Logo} />
      {#if organisation.Links}
        <FaceFields
          bind:accent={() => organisation.Accent ?? '', (accent) => (organisation.Accent = accent)}
          bind:language={() => organisation.Language ?? '', (tag) => (organisation.Language = tag)}
          bind:links={organisation.Links}
        />
      {/if}
    {/snippet}
  </SettingsForm>
  <SettingsForm title={t`Sharing`} action={t`Save sharing settings`} path="/a/skep/share/rules">
    {#snippet fields(rules: Schema<'skepSharingRules'>)}
      <Checkbox
        label={t`People can create cells`}
        bind:checked={() => !rules.NoCells, (can) => (rules.NoCells = !can)}
      />
      <Checkbox
        label={t`People can create public links`}
        bind:checked={() => !rules.NoLinks, (can) => (rules.NoLinks = !can)}
      />
      <Checkbox label={t`Public links need a password`} bind:checked={rules.ForcePassword} />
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
  <SettingsForm title={t`Sign-in`} action={t`Save sign-in settings`} path="/a/skep/sign-in/rules">
    {#snippet fields(rules: Schema<'SignInRulesMessage'>)}<Checkboxes
        label={t`Require two-step sign-in for these profiles`}
        options={PROFILES}
        bind:value={rules.SecondFactorProfiles}
      />
      <Fold label={t`Apps that sign in through Skep`}>
        <Checkbox
          label={t`Refuse apps without PKCE`}
          bind:checked={() => !!rules.RequirePkce, (is) => (rules.RequirePkce = is)}
        />
        <Checkbox
          label={t`Sign ID tokens with RS256 instead of ES256`}
          bind:checked={() => !!rules.SignWithRs256, (is) => (rules.SignWithRs256 = is)}
        />
      </Fold>{/snippet}
  </SettingsForm>
  <SettingsForm title={t`Audit`} action={t`Save audit settings`} path="/a/skep/audit/settings">
    {#snippet fields(audit: Schema<'AuditSettingsMessage'>)}
      <div class="two">
        <TextField
          label={t`Keep events for (days)`}
          type="number"
          min="30"
          max="3650"
          required
          bind:value={audit.Days}
        />
        <SelectField
          label={t`Record`}
          options={{
            none: t`Changes`,
            downloads: t`Changes and downloads`,
            all: t`Changes and all reads`,
          }}
          bind:value={audit.Reads}
        />
      </div>
    {/snippet}
  </SettingsForm>
  <SettingsForm
    title={t`Audit archive`}
    action={t`Save archive settings`}
    path="/a/skep/audit/archive"
  >
    {#snippet fields(archive: Schema<'AuditArchiveMessage'>)}<PathField
        label={t`Folder`}
        hint={t`It gets one file per day. Choose a folder that only auditors can open.`}
        bind:value={archive.Path}
      />{/snippet}
  </SettingsForm>

  <SettingsForm title={t`Email`} action={t`Save email settings`} path="/a/skep/mail">
    {#snippet fields(mail: Schema<'MailSettingsMessage'>)}
      <OwnAddress />
      <div class="three">
        <TextField
          label={t`SMTP server`}
          placeholder={t`Email is off`}
          bind:value={mail.Host}
          oninput={() => (mail.SiteUrl ||= location.origin)}
        />
        <TextField
          label={t`Port`}
          type="number"
          min="1"
          max="65535"
          placeholder={t`The usual one`}
          bind:value={() => mail.Port || null, (port) => (mail.Port = port ?? 0)}
        />
        <SelectField
          label={t`Encryption`}
          options={{ starttls: 'STARTTLS', tls: 'TLS', none: t`None` }}
          bind:value={mail.Security}
        />
      </div>
      <div class="two">
        <TextField label={t`SMTP username`} bind:value={mail.User} />
        <TextField
          label={t`SMTP password`}
          type="password"
          autocomplete="new-password"
          placeholder={t`Unchanged`}
          bind:value={() => mail.Password ?? '', (typed) => (mail.Password = typed || null)}
        />
        <TextField label={t`Sender`} bind:value={mail.From} />
        <TextField
          label={t`Address of this page`}
          type="url"
          placeholder={location.origin}
          bind:value={mail.SiteUrl}
        />
      </div>
      <Field label={t`Certificate of a private authority (PEM)`}>
        <textarea class="input mono" rows="2" bind:value={mail.Authority}></textarea>
      </Field>
      <Fold label={t`OAuth instead of a password`}>
        <TextField
          label={t`Token endpoint`}
          type="url"
          hint={t`Enter the client’s secret in place of the password.`}
          bind:value={mail.TokenUrl}
        />
        <div class="three">
          <TextField label={t`OAuth client`} bind:value={mail.ClientId} />
          <TextField label={t`OAuth scope`} bind:value={mail.Scope} />
          <TextField
            label={t`Refresh token`}
            type="password"
            autocomplete="new-password"
            placeholder={t`Unchanged`}
            bind:value={
              () => mail.RefreshToken ?? '', (typed) => (mail.RefreshToken = typed || null)
            }
          />
        </div>
      </Fold>
      <Fold label={t`Test the saved settings`}>
        <TextField label={t`Recipient`} bind:value={recipient} />
        <div>
          <button class="btn btn-s" type="button" disabled={!recipient} onclick={sendTest}>
            {t`Send a test email`}
          </button>
        </div>
      </Fold>
    {/snippet}
  </SettingsForm>
  <NodeSetups />
</Screen>
