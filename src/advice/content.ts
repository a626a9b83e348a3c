// Advice about adding, naming and pinning content, and about keeping it from garbage collection.

export const pipeIntoAdd = "to add its output, pipe it into 'potluck add -'"

export const listNames = "'potluck name ls' shows all names"

export const addBeforeCollecting = "add or fetch them again before you run 'potluck gc'"

export const findRoomForPin =
  "run 'potluck doctor' there to see whether the capacity is reached or a disk is full or missing. You can also add a machine, or unpin content that you do not need"

export const removeAllPins = "'potluck pin rm REF' removes all of these pins"
