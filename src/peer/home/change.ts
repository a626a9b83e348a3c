// What binds a home to a cluster lies in several places: its secret, its settings, its identity, and what it knows of members.
// They change together: what they shall be is written down first, in one file, and then carried out. A crash before that
// file is there leaves all as it was; after one behind it, whoever opens the home next carries the change out to its end.

import { chunksOf } from '../../base/parallel.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import type { Home, HomeFile } from './home.ts'

type Row = [key: string, base64: string]

export interface Change {
  /** What these files shall hold; null for one that shall be gone. */
  files: Partial<Record<HomeFile, string | null>>
  /** All that these tables shall hold. */
  tables: Record<string, Row[]>
}

export interface ChangeDeps {
  home: Home
  store: { table(name: string): Table }
}

export async function changeHome(deps: ChangeDeps, change: Change): Promise<void> {
  await writeDown(deps.home, change)
  await finishChange(deps)
}

/** From now on the change will be carried out, whatever happens. When it throws, nothing has changed. */
export async function writeDown(home: Home, change: Change): Promise<void> {
  await home.writeChange(JSON.stringify(change))
}

/** Carries out a change that was written down; again and again if need be. */
export async function finishChange({ home, store }: ChangeDeps): Promise<void> {
  const text = await home.readChange()
  if (text === undefined) return
  const { files, tables } = JSON.parse(text) as Change
  for (const [name, rows] of Object.entries(tables)) await fill(store.table(name), rows)
  for (const [name, content] of Object.entries(files)) await home.replace(name as HomeFile, content)
  await home.removeChange()
}

/** The change that leads back from this one; to be taken before it. */
export async function wayBack({ home, store }: ChangeDeps, { files, tables }: Change): Promise<Change> {
  const back: Change = { files: {}, tables: {} }
  for (const name of Object.keys(files) as HomeFile[]) back.files[name] = (await home.readFile(name)) ?? null
  for (const name of Object.keys(tables))
    back.tables[name] = Array.from(store.table(name).range({}), ([key, value]) => [
      key,
      Buffer.from(value).toString('base64'),
    ])
  return back
}

/** Some at a time: a table may be large. */
async function fill(table: Table, rows: readonly Row[]): Promise<void> {
  for (;;) {
    const keys = Array.from(table.range({ limit: limits.tableBatchMax }), ([key]) => key)
    if (keys.length === 0) break
    await table.write(keys.map((key) => ({ delete: key })))
  }
  for (const some of chunksOf(rows, limits.tableBatchMax))
    await table.write(some.map(([put, base64]) => ({ put, value: new Uint8Array(Buffer.from(base64, 'base64')) })))
}
