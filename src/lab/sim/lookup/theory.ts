// What the theory says that a lookup takes, in steps to the first node that has the record. With k copies of a record a
// lookup is done once it is among the k nodes nearest to the key: n/k such places are to be told apart.
import { limits } from '../../../core/limits.ts'
import { neighbours } from './flood.ts'
import { copies } from './world.ts'

const places = (nodes: number) => Math.max(1, nodes / copies)

/**
 * Each step goes to the half of what is left on the key's side, and in it to the nearest of k nodes that stand there at
 * random: on average they share 4.7 more bits with the key. So one node in 50 is left after each step.
 */
export function kademliaSteps(nodes: number): number {
  let bits = 1
  for (let more = 1; more <= 32; more++) bits += 1 - (1 - 2 ** -more) ** limits.dhtServersPerDistance
  return Math.max(1, Math.log2(places(nodes)) / bits)
}

/** A finger for each bit of the way; half of the bits are 0 and need no step. The last step is in the list of followers. */
export function chordSteps(nodes: number): number {
  return 1 + Math.log2(places(nodes)) / 2
}

/** Half of the ring, as many nodes at a time as one knows. */
export function ringSteps(nodes: number): number {
  return Math.max(1, places(nodes) / 2)
}

/** Each step reaches so many times as many nodes as the one before. */
export function floodSteps(nodes: number): number {
  return Math.max(1, Math.log2(places(nodes)) / Math.log2(neighbours))
}
