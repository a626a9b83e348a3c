// Advice about a folder's history: its versions, snapshots and locks, and the space that they use.

import { advise } from '../base/suggestions.ts'
import * as commands from './commands.ts'

export const raiseLockLimit = advise`'${commands.configLockMax('TIME')}' on each machine changes that limit`

export const purgeBucket = advise`deleted and replaced objects keep their space until an admin runs '${commands.folderPurge('BUCKET', '.')}' (for a deleted bucket, '${commands.pinRestore('BUCKET')}' first); or raise 'capacity'`

export const listVersions = advise`'${commands.folderVersions('NAME')}' lists the versions and their times`

export const listSnapshots = advise`'${commands.folderSnapshots('NAME')}' lists them`

export const undoMassChange = `'${commands.folderStatus()}' shows how to undo that`

export const seeLocks = advise`see '${commands.folderLocks()}'`
