// The dependencies that the parts of `AccessKeys` share. `needRecords` throws while this peer can have no keys, so
// each operation calls it again instead of keeping its result.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import type { Store } from '../../content/store/open.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import type { Operations } from '../ground/in-flight.ts'
import type { Components } from '../node/assemble.ts'

export interface AccessKeysDeps {
  operations: Operations
  needRecords: () => Components
  needFolders: () => AllFolders
  store: Pick<Store, 'table' | 'pins'>
  clock: Clock
  random: Random
}
