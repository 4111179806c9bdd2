import type { Schema } from '../../core/schema';
import { t } from '../../language/language';

export type Duty = Schema<'skepDuty'>;

export const DUTY_NAMES: Record<Duty, string> = {
  'help-desk': t`Help desk`,
  auditor: t`Auditor`,
};
