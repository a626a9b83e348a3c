// Ballots of compare-and-set, with separate consensus state for each key, as in "CASPaxos: Replicated State Machines
// without logs" (Rystsov, 2018): an owner promises to accept nothing below the highest ballot that it has seen, and
// keeps the write that it accepted last. Pure; the proposer is in compare-and-set.ts, and acceptor.ts stores the
// promises.

/** The proposer's ID breaks ties between ballots of the same round. */
export type Ballot = readonly [round: number, proposer: string]

/** An encoded write that an owner has accepted. The write is null once it is in the record; the ballot still counts. */
export type Accepted = readonly [ballot: Ballot, write: Uint8Array | null]

export const noBallot: Ballot = [0, '']

export function compareBallots([roundA, proposerA]: Ballot, [roundB, proposerB]: Ballot): number {
  if (roundA !== roundB) return roundA - roundB
  if (proposerA === proposerB) return 0
  return proposerA < proposerB ? -1 : 1
}

/** The write accepted under the highest ballot: if a majority has accepted any write, it is this one. */
export function highestAccepted(accepted: readonly (Accepted | undefined)[]): Accepted | undefined {
  let highest: Accepted | undefined
  for (const candidate of accepted) {
    if (!candidate) continue

    const [ballot] = candidate
    if (!highest || compareBallots(ballot, highest[0]) > 0) highest = candidate
  }
  return highest
}
