// What happened at one path, as its row tells it. Pure.
import type { CID } from 'multiformats/cid'
import { machineOfCopy } from './conflict-names.ts'
import { compareTexts, isSameDot, machineOf } from './entries.ts'
import type { Dot, Entry, Row, Version } from './types.ts'

export interface Change {
  path: string
  what: 'added' | 'changed' | 'deleted'
  atMs: number
  /** The machine that did it. */
  machine: string
  /** What was put there; undefined for a deletion. */
  cid: CID | undefined
  sizeBytes: number
}

export function changesOf(path: string, { live, past }: Row): Change[] {
  const all = [...live, ...past].filter(({ item }) => item.type !== 'folder')
  const isReplacement = (dot: Dot) => past.some(({ by }) => by && isSameDot(by, dot))
  const written = all.map(({ dot, atMs, item, isCopy }): Change => {
    const what = isReplacement(dot) ? 'changed' : 'added'
    const content = item.type === 'folder' ? { cid: undefined, sizeBytes: 0 } : item
    const machine = (isCopy && machineOfCopy(path)) || machineOf(dot)
    return { path, what, atMs, machine, cid: content.cid, sizeBytes: content.sizeBytes }
  })
  const deleted = past
    .filter((version) => !wasMovedToCopy(version, all))
    .flatMap(({ by, untilMs, item }): Change[] => {
      if (!by || item.type === 'folder' || all.some(({ dot }) => isSameDot(dot, by))) return []
      return [{ path, what: 'deleted', atMs: untilMs, machine: machineOf(by), cid: undefined, sizeBytes: 0 }]
    })
  return [...written, ...deleted]
}

/** An edit of a file in conflict ends the other versions with its next dots, and keeps them under their conflict names. */
function wasMovedToCopy({ dot: own, by, untilMs }: Version, all: readonly Entry[]): boolean {
  return all.some(
    ({ dot, atMs }) => atMs === untilMs && dot.writer === by?.writer && !isSameDot(dot, own) && dot.count < by.count,
  )
}

export function newestFirst(changes: readonly Change[]): Change[] {
  return changes.toSorted(compareChanges)
}

export function compareChanges(a: Change, b: Change): number {
  return b.atMs - a.atMs || compareTexts(a.path, b.path)
}
