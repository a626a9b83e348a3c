// Names the operations that give somebody access, or decide who keeps it. Their options are restrictions, so dropping a
// mistyped one would grant more than the caller meant. The library therefore refuses unknown options for them.
import type { Operation } from './operation.ts'
import { operations } from './operations.ts'

const { folders, ipns, keys, kits, links, mounts, names } = operations

export const grantingOperations: ReadonlySet<Operation> = new Set<Operation>([
  operations.importKubo,
  operations.invite,
  operations.join,
  operations.provide,
  operations.publish,
  operations.publishAll,
  operations.role,
  operations.rotate,
  operations.send,
  operations.sendTo,
  operations.setup,
  operations.ui,
  operations.deny.remove,
  folders.create,
  folders.grant,
  folders.key,
  folders.set,
  folders.share,
  ipns.export,
  keys.create,
  keys.keep,
  kits.create,
  links.create,
  mounts.add,
  names.publish,
])
