// Advice about adding, naming and pinning content, and about keeping it from garbage collection.

import { advise } from '../base/suggestions.ts'
import * as commands from './commands.ts'

export const pipeIntoAdd = advise`to add its output, pipe it into '${commands.addStdin()}'`

export const listNames = advise`'${commands.nameLs()}' shows all names`

export const addBeforeCollecting = `add or fetch them again before you run '${commands.gc()}'`

export const findRoomForPin = `run '${commands.doctor()}' there to see whether the capacity is reached or a disk is full or missing. You can also add a machine, or unpin content that you do not need`

export const removeAllPins = advise`'${commands.pinRm('REF')}' removes all of these pins`

export const pinBlockstoreData = `data that a program has put in the blockstore is copied only after '${commands.pinAdd('CID')}' of its root`

export const changeExistingPins = `existing pins keep their number of copies; '${commands.pinSetAll()}' changes it`

export function pinNamed(cid: string): string {
  return `a name does not keep or replicate its content; '${commands.pinAdd(cid)}' does`
}
