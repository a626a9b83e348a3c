// Advice about synchronizing a folder with its local directory: pauses, held files and selections.
import { shellWord } from '../base/shell-word.ts'

export function acceptOrRevert(name: string): string {
  return `'potluck folder accept ${shellWord(name)}' shares the versions on this disk, 'potluck folder revert ${shellWord(name)}' makes this disk match the shared folder`
}

export const resume = "'potluck folder resume NAME' continues it"

export const resumeToWrite = "'potluck folder resume NAME' resumes it"

export const closeInstead = "'potluck folder close NAME' stops synchronizing the whole folder on this machine"

export const shortenName = "shorten it on another machine, or with 'potluck folder mv NAME FROM TO'"

export const revertThere = "'potluck folder revert NAME' there undoes that"

export const relocateOrRestore =
  "If it was moved, give its new path with 'potluck folder set NAME --path DIR'. If it was deleted by mistake, 'potluck folder restore NAME' brings it back"

export const untilHolderDecides =
  "until 'potluck folder accept NAME' or 'potluck folder revert NAME' is run on the machine where the file is held"

export const untilYouDecide = "until you run 'potluck folder accept NAME' or 'potluck folder revert NAME'"

export const moveOrSelect =
  "move it, or add it with 'potluck folder select NAME SUBPATH...' (list the selected paths too)"

export function selectOrMoveBack(path: string): string {
  return `add '${path}' with 'potluck folder select NAME SUBPATH...' (list the selected paths too), or move them back`
}

export const whereToFixRules = "on that machine, or with 'potluck folder put NAME SOURCE FILE'"
