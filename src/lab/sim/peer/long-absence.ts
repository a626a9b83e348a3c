// Cuts one writer of a simulated cluster off from the network for a year. The year passes in *months*: the users take a
// few steps, and then the clocks skip ahead.

import { dayMs } from '../../../base/quantities.ts'
import type { Peer } from './program.ts'
import type { World } from './world.ts'

/**
 * The length of each skip while a writer is cut off for a year. A member distrusts its records after a long absence.
 * One skip is too short to cause that, so it happens only to the writer.
 */
export const monthMs = 27 * dayMs
export const monthsOfAbsence = Math.ceil((365 * dayMs) / monthMs)
/** The chance that the absent writer edits the folder in a given month. */
export const absentEditChance = 0.6
/** How long the cluster runs in each month of the absence but the first. */
export const monthRunMs = 1_500

export function beginAbsence({ cluster, history }: World, writer: Peer): void {
  const { fabric } = cluster
  history.event(`${writer.name} is cut off for a year`)
  fabric.unplugged.add(writer.machine)
  fabric.changed()
}

export function endAbsence({ cluster, history, judged }: World, writer: Peer): void {
  const { fabric } = cluster
  history.event(`${writer.name} is back after a year`)
  fabric.unplugged.clear()
  fabric.changed()
  judged.add('years of absence')
}

/** Spreads `steps` evenly over the months of an absence. */
export function stepsInMonth(month: number, steps: number): number {
  const stepsBefore = (months: number): number => Math.floor((steps * months) / monthsOfAbsence)
  return stepsBefore(month + 1) - stepsBefore(month)
}
