import { t } from '../../language/language';
import { partyOf, type User } from '../../people/contacts';
import { skep } from '../calls';
import { asking } from '../menu';
import { connectorPath, labelOf, type Connector } from './connectors';

/** Returns the menu entries that give an account to a connector, or take it back. */
export function linkEntries(user: User, connectors: Connector[] = []) {
  const { profile, 'skep:connector': current } = user.Attributes;
  const path = (name: string) => `${connectorPath(name)}/users/${encodeURIComponent(user.Login)}`;
  const entry = { icon: 'link', name: partyOf(user).Label };
  const linkTo = (connector: Connector) =>
    asking({
      ...entry,
      label: t`Link to ${labelOf(connector)}`,
      text: t`Whoever is named ${user.Login} there gets this account and its files. Its password is removed.`,
      call: ['PUT', path(connector.Name), {}],
      command: skep('connector', 'link', connector.Name, user.Login),
    });
  const directory = connectors.find((it) => it.Name === current)?.Settings.Directory;
  if (current)
    return [
      ...connectors.filter((it) => it.Name === directory).map(linkTo),
      asking({
        ...entry,
        label: t`Make a local account`,
        text: t`They can sign in again once you have given them a password.`,
        call: ['DELETE', path(current)],
        command: skep('connector', 'unlink', current, user.Login),
      }),
    ];
  return profile === 'shared' ? [] : connectors.filter((it) => !it.Settings.Directory).map(linkTo);
}
