// Advice about recovery keys and recovery kits: which command prints each key, and which accepts it.

import * as commands from './commands.ts'
import { option } from './option.ts'

export const useFolderKey = `use it with '${commands.folderRecoverFrom('KEY', 'PATH')}'`

export const printKitKey = `'${commands.kitCreate()}' prints it`

export const useKitKey = `use it with '${commands.kitRestore('KEY', 'DIR')}'`

export const printFolderKey = `'${commands.folderKey('NAME')}' prints it`

export const rescueLocked = `For locked data, run '${commands.configLockRescue('true')}' on the machine that stores it, and add ${option('atMs', '--at')}`
