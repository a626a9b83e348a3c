// Advice about folders as a whole: finding and opening them, access to them, and folders that share a name.
import { shellWord } from '../base/shell-word.ts'

export const grantFirst = "run 'potluck folder grant NAME MACHINE' for another machine first"

export const seeStatus = "'potluck folder status' says why"

export const findUnknown =
  "'potluck folder ls' lists the folders that this machine may read. For a private folder, run 'potluck folder grant NAME MACHINE' on a machine that can write to it; for a removed folder, run 'potluck pin restore NAME'"

export const seeList = "see 'potluck folder ls'"

export const listOrOpen = "'potluck folder ls' shows all folders, and 'potluck folder open NAME' opens one"

export function closeNamesake(id: string): string {
  return `Use the other folder on a machine that has it open, or run 'potluck folder close ${id}' first`
}

export function removeNamesake(id: string): string {
  return `If the open folder was shared by mistake, run 'potluck folder rm ${id}' on an admin machine, which keeps its files; 'potluck folder open NAME PATH' then merges them into the other folder`
}

export function openExisting(name: string, path: string): string {
  return `'potluck folder open ${shellWord(name)} ${shellWord(path)}' synchronizes this directory with it`
}
