// Advice about adding, naming and pinning content, and about keeping it from garbage collection.

export const pipeIntoAdd = "to add its output, pipe it into 'potluck add -'"

export const listNames = "'potluck name ls' shows all"

export const addBeforeCollecting = "add or fetch them again before you run 'potluck gc'"
