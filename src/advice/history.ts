// Advice about a folder's history: its versions, snapshots and locks, and the space that they use.

export const raiseLockLimit = "'potluck config lock.max TIME' on each machine changes that limit"

export const purgeBucket =
  "deleted and replaced objects keep their space until an admin runs 'potluck folder purge BUCKET .' (for a deleted bucket, 'potluck pin restore BUCKET' first); or raise 'capacity'"

export const listVersions = "'potluck folder versions NAME' lists the versions and their times"

export const listSnapshots = "'potluck folder snapshots NAME' lists them"

export const undoMassChange = "'potluck folder status' shows how to undo that"

export const seeLocks = "see 'potluck folder locks'"
