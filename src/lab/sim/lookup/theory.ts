// The theoretical number of steps to the first node that has a record. With k copies, a lookup ends at any of the k
// nodes nearest to the key, so it has to find one of n/k regions.
import { networkLimits } from '../../../network/p2p/limits.ts'
import { neighbours } from './flood.ts'
import { copies } from './world.ts'

const regionCount = (nodes: number) => Math.max(1, nodes / copies)

/**
 * Each step gains one bit by choosing the bucket on the key's side. The nearest of the k random nodes in that bucket
 * shares 4.7 more bits with the key on average. So each step divides the number of nearer nodes by about 50.
 */
export function kademliaSteps(nodes: number): number {
  let bitsPerStep = 1
  // Add, for each number of extra bits, the probability that at least one of the k nodes shares that many.
  for (let extraBits = 1; extraBits <= 32; extraBits++)
    bitsPerStep += 1 - (1 - 2 ** -extraBits) ** networkLimits.dhtServersPerDistance
  return Math.max(1, Math.log2(regionCount(nodes)) / bitsPerStep)
}

/**
 * A lookup takes one finger hop for each bit that is set in its distance to the key, on average half of the bits. One
 * final hop goes to a successor.
 */
export function chordSteps(nodes: number): number {
  return 1 + Math.log2(regionCount(nodes)) / 2
}

/** A lookup crosses half of the ring on average, one successor list at a time. */
export function ringSteps(nodes: number): number {
  return Math.max(1, regionCount(nodes) / 2)
}

/** Each step multiplies the number of nodes reached by `neighbours`. */
export function floodSteps(nodes: number): number {
  return Math.max(1, Math.log2(regionCount(nodes)) / Math.log2(neighbours))
}
