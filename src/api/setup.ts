// The operation that sets a machine up in one call. It composes `config`, `disk/add`, `join`, `folder/share` and
// `service/install`.
import { installedService } from './autostart.ts'
import { joined } from './cluster.ts'
import { type OptionsOf, operation } from './operation.ts'
import { either, flag, list, object, optional, path, type TypeOf, text, word } from './schema.ts'

const change = object({
  what: word(['name', 'presence', 'disk', 'share', 'open', 'alerts']),
  value: text('the new setting, or the directory; for alerts only the host, or `off`'),
  why: optional(text('why the test alert was not delivered, or why a shared folder may be a duplicate')),
})
export type SetupChange = TypeOf<typeof change>

const result = object({
  home: text('the home directory that was set up'),
  second: flag("this is a second home directory, for another household's copies; the first is unchanged"),
  changed: list(change),
  joined: optional(joined),
  unconfirmed: optional(
    flag(
      'the invite is from the current cluster and was not used, and no member has confirmed that this machine is still a member',
    ),
  ),
  service: optional(installedService),
})
export type SetupResult = TypeOf<typeof result>

export const setup = operation({
  path: 'setup/apply',
  summary: 'Set this machine up; it changes only what differs, deletes nothing and never leaves a cluster',
  allows: 'manage',
  options: {
    invite: optional(
      text(
        'the invite to join with; with a storage invite, a machine that is already in use gets a second home directory',
      ),
    ),
    name: optional(text('name of this machine')),
    presence: optional(word(['always', 'sometimes'], 'whether this machine is always on')),
    share: optional(
      list(path(), "directories to share; an empty or missing one receives the cluster's folder of the same name"),
    ),
    disk: optional(either([path()], 'an existing directory on the disk that stores the copies')),
    alerts: optional(text('URL that gets alerts, or `off`')),
    service: optional(
      flag(
        'install the service where there is a service manager (default); the service of a second home directory is also started',
      ),
    ),
  },
  result,
})
export type SetupOptions = OptionsOf<typeof setup>
