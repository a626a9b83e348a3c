// Atomically changes the state that ties a home directory to a cluster: secret, settings, identity and member tables.
// The new contents are first written to one journal file, and then applied. A crash before that file exists changes
// nothing. After a later crash, the next process that opens the home directory completes the change.

import { chunksOf } from '../../base/parallel.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import type { Home, HomeFile } from './home.ts'

type Row = [key: string, base64: string]

export interface Change {
  /** The new content of each file, or null to delete it. */
  files: Partial<Record<HomeFile, string | null>>
  /** The complete new content of each table. */
  tables: Record<string, Row[]>
}

export interface ChangeDeps {
  home: Home
  store: { table(name: string): Table }
}

export async function changeHome(deps: ChangeDeps, change: Change): Promise<void> {
  await journalChange(deps.home, change)
  await finishChange(deps)
}

/** Commits the change by writing the journal file. If this throws, nothing has changed. */
export async function journalChange(home: Home, change: Change): Promise<void> {
  await home.writeChange(JSON.stringify(change))
}

/** Applies the change in the journal file, if there is one. It is safe to repeat after a crash. */
export async function finishChange({ home, store }: ChangeDeps): Promise<void> {
  const text = await home.readChange()
  if (text === undefined) return

  const { files, tables } = JSON.parse(text) as Change
  for (const [name, rows] of Object.entries(tables)) await fill(store.table(name), rows)
  for (const [name, content] of Object.entries(files)) await home.replace(name as HomeFile, content)

  await home.removeChange()
}

/** Builds the change that undoes the given one. It must be called before the given change is applied. */
export async function inverseChange({ home, store }: ChangeDeps, { files, tables }: Change): Promise<Change> {
  const back: Change = { files: {}, tables: {} }

  for (const name of Object.keys(files) as HomeFile[]) back.files[name] = (await home.readFile(name)) ?? null
  for (const name of Object.keys(tables)) {
    const rows = store.table(name).range({})
    back.tables[name] = Array.from(rows, ([key, value]) => [key, Buffer.from(value).toString('base64')])
  }

  return back
}

/** Deletes all rows of a table, in batches because it may be large. */
export async function clearTable(table: Table): Promise<void> {
  for (;;) {
    const keys = Array.from(table.range({ limit: limits.tableBatchMax }), ([key]) => key)
    if (keys.length === 0) break
    await table.write(keys.map((key) => ({ delete: key })))
  }
}

async function fill(table: Table, rows: readonly Row[]): Promise<void> {
  await clearTable(table)

  for (const batch of chunksOf(rows, limits.tableBatchMax)) {
    const puts = batch.map(([put, base64]) => ({ put, value: new Uint8Array(Buffer.from(base64, 'base64')) }))
    await table.write(puts)
  }
}
