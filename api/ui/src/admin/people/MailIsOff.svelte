<script lang="ts">
  import { t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
</script>

<p class="note">
  <Icon name="mail" />
  <span class="grow">
    {t`Email is off, so no invitation can be sent yet.`}
    <!-- Another tab leaves the dialog as it is. -->
    <a class="textlink" href="/admin/settings?form=mail" target="_blank">{t`Set up email`}</a>
  </span>
</p>
