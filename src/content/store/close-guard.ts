// Closes an lmdb database only while no commit is under way. lmdb itself waits for such a commit, but any read during that
// wait makes it throw an uncaught error when the commit ends, and then neither the commit nor the close settles.
import type { Transactions } from './commit-queue.ts'

export function guardClose(database: Required<Transactions> & { close(): Promise<void> }): void {
  const commits = new Set<Promise<unknown>>()
  const tracked = <T>(commit: Promise<T>): Promise<T> => {
    const forget = (): void => void commits.delete(commit)
    commits.add(commit)
    commit.then(forget, forget)
    return commit
  }

  const { transaction, batch, close } = database
  database.transaction = <T>(work: () => T) => tracked(transaction.call(database, work) as Promise<T>)
  database.batch = (work) => tracked(batch.call(database, work))

  database.close = async () => {
    do {
      await Promise.allSettled(commits)
      // Those who have waited for the commits may still read, or commit again.
      await new Promise(setImmediate)
    } while (commits.size > 0)

    await close.call(database)
  }
}
