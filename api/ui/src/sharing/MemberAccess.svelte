<script lang="ts">
  import { t } from '../language/language';
  import type { Member } from './shares';

  let { member = $bindable(), mayAppoint }: { member: Member; mayAppoint: boolean } = $props();

  const access = $derived(member.isManager ? 'manage' : member.canEdit ? 'edit' : 'view');

  function choose(chosen: string) {
    member = { ...member, canEdit: chosen !== 'view', isManager: chosen === 'manage' };
  }
</script>

<select
  class="select select-quiet"
  aria-label={t`Access of ${member.Label}`}
  bind:value={() => access, choose}
>
  <option value="view">{t`Can view`}</option>
  <option value="edit">{t`Can edit`}</option>
  {#if member.isManager || (mayAppoint && member.Kind === 'person')}<option value="manage">
      {t`Can manage`}
    </option>{/if}
</select>
