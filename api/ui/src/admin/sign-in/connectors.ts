import { get } from '../../core/api';
import type { Schema } from '../../core/schema';
import { t } from '../../language/language';

export type Connector = Schema<'ConnectorMessage'>;
export type Settings = Partial<Schema<'ConnectorSettings'>>;

export const KINDS = {
  oidc: 'OpenID Connect',
  ldap: 'LDAP',
  'active-directory': 'Active Directory',
};

export const listConnectors = (signal: AbortSignal) =>
  get<Schema<'ConnectorList'>>('/a/skep/connectors', { signal });

export const connectorPath = (name: string) => `/a/skep/connectors/${encodeURIComponent(name)}`;

export const labelOf = ({ Name, Settings }: Connector) => Settings.Label || Name;

/** Derives the name in addresses and commands from the one that people see. */
export const nameFor = (label = '') =>
  label
    .normalize('NFD')
    .replace(/\p{M}/gu, '')
    .toLowerCase()
    .match(/[a-z0-9]+/g)
    ?.join('-') ?? 'sso';

export const accessOf = ({ Admitted, Admin }: Schema<'SamplePerson'>) =>
  !Admitted ? t`No access` : Admin ? t`Administrator` : t`Can sign in`;
