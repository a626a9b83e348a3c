// Operations on IPNS names. `name/publish` and `name/resolve` are in names.ts, under the paths that Kubo uses.

import { byIpnsName, resolved } from './names.ts'
import { operation } from './operation.ts'

export const ipnsOperations = {
  /** Yields the value of a name once it is found, and each later one, until the signal aborts. */
  watch: operation({
    path: 'ipns/watch',
    summary: 'Stream the value of an IPNS name, and each later one, until the request is closed',
    allows: 'read',
    positional: byIpnsName,
    gives: 'watch',
    result: resolved,
  }),
}
