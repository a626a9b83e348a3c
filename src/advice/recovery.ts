// Advice about recovery keys and recovery kits: which command prints each key, and which accepts it.

import { advise } from '../base/suggestions.ts'
import * as commands from './commands.ts'
import { option } from './option.ts'

export const useFolderKey = advise`use it with '${commands.folderRecoverFrom('KEY', 'PATH')}'`

export const printKitKey = advise`'${commands.kitCreate()}' prints it`

export const useKitKey = advise`use it with '${commands.kitRestore('KEY', 'DIR')}'`

export const printFolderKey = advise`'${commands.folderKey('NAME')}' prints it`

export const rescueLocked = advise`For locked data, run '${commands.configLockRescue('true')}' on the machine that stores it, and add ${option('atMs', '--at')}`
