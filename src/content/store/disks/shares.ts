// How much room each disk has, and which one gets the next file. Pure.
import { type DiskSpace, spareOf } from '../../../core/reserves.ts'
import type { Volume } from './host.ts'

export interface Usage {
  volume: Volume
  usedBytes: number
  /** The size limit that the user has set. */
  sizeBytes: number | undefined
}

/** The space of each disk. Disks on the same file system divide its space, so the results can be added up. */
export function sharesOf(disks: readonly Usage[]): Required<DiskSpace>[] {
  return disks.map((disk) => {
    const siblings = disks.filter(({ volume }) => volume.device === disk.volume.device)
    // All disks on a file system use the same measurement of it.
    const { volume } = siblings[0]!

    const freeBytes = partOf(volume.freeBytes, unusedOf(disk), siblings.map(unusedOf))
    const totalBytes = partOf(volume.totalBytes, sizeLimitOf(disk), siblings.map(sizeLimitOf))
    const spareBytes = partOf(spareOf(volume), unusedOf(disk), siblings.map(unusedOf))
    return { freeBytes, totalBytes, reserveBytes: Math.max(0, freeBytes - spareBytes) }
  })
}

/**
 * One disk's part of a file system's `bytes`. Each disk on it wants as much as its limit allows. If they want more than
 * there is, all are cut in proportion: of 100 GB, disks with limits of 50 GB and 75 GB get 40 GB and 60 GB.
 */
function partOf(bytes: number, ownLimit: number, allLimits: readonly number[]): number {
  const wantedByDisk = Math.min(bytes, ownLimit)
  const wantedByAll = sum(allLimits.map((limit) => Math.min(bytes, limit)))
  if (wantedByAll <= bytes) return wantedByDisk

  return Math.floor((wantedByDisk / wantedByAll) * bytes)
}

function sizeLimitOf({ sizeBytes }: Usage): number {
  return sizeBytes ?? Number.POSITIVE_INFINITY
}

function unusedOf(disk: Usage): number {
  return Math.max(0, sizeLimitOf(disk) - disk.usedBytes)
}

export function totalOf(shares: readonly Required<DiskSpace>[]): Required<DiskSpace> {
  return {
    freeBytes: sum(shares.map(({ freeBytes }) => freeBytes)),
    totalBytes: sum(shares.map(({ totalBytes }) => totalBytes)),
    reserveBytes: sum(shares.map(({ reserveBytes }) => reserveBytes)),
  }
}

/**
 * Weighted round-robin: each disk gets bytes in proportion to its free space beyond the reserve (disk-space.ts).
 * Reserves are used only when no disk has other room. Gives the index of the disk, and how many bytes each disk is
 * behind its share afterwards (`owed`); undefined if the file fits nowhere.
 */
export function chooseDisk(
  shares: readonly DiskSpace[],
  owed: readonly number[],
  sizeBytes: number,
): { index: number; owed: number[] } | undefined {
  const weights = weightsOf(shares, sizeBytes)
  const totalWeight = sum(weights)
  if (totalWeight === 0) return undefined

  // Every disk is owed its part of the file, and the one that is owed most takes all of it.
  const owedAfter = weights.map((weight, at) => owed[at]! + (sizeBytes * weight) / totalWeight)
  const eligible = owedAfter.map((bytes, at) => (weights[at]! > 0 ? bytes : Number.NEGATIVE_INFINITY))
  const index = eligible.indexOf(Math.max(...eligible))
  owedAfter[index]! -= sizeBytes
  return { index, owed: owedAfter }
}

/** Each disk's room beyond its reserve, or all its free space if the file fits only there. 0 where it does not fit. */
function weightsOf(shares: readonly DiskSpace[], sizeBytes: number): number[] {
  const weightOf = (roomBytes: number): number => (roomBytes >= sizeBytes ? roomBytes : 0)

  const spareWeights = shares.map((share) => weightOf(spareOf(share)))
  if (sum(spareWeights) > 0) return spareWeights

  return shares.map(({ freeBytes }) => weightOf(freeBytes))
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0)
}
