// Advice about synchronizing a folder with its local directory: pauses, held files and selections.
import { shellWord } from '../base/shell-word.ts'

export function acceptOrRevert(name: string): string {
  return `'potluck folder accept ${shellWord(name)}' shares the versions on this disk, 'potluck folder revert ${shellWord(name)}' makes this disk match the shared folder`
}

export const resume = "'potluck folder resume' continues it"

export const resumeToWrite = "'potluck folder resume' resumes it"

export const closeInstead = "'potluck folder close' stops synchronizing the whole folder on this machine"
