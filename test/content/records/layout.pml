/*
 * One register of src/content/records/strict/ through one layout transition. layout.slow.test.ts checks it with spin.
 *
 * Layout 0 has the owners {0, 1, 2}, layout 1 is the transition to {2, 3, 4}, and layout 2 ends it. Two proposers try to set
 * the empty register, each under any layout chosen so far, and one reader reads without a ballot. All must report one value,
 * and a read must not find the register empty after a value was reported.
 *
 * A request is one atomic step at its receiver and can be delayed for ever, which covers message loss, partitions and crashes
 * that keep the disk. Not modelled: choosing a layout (single-decree Paxos), the skipped prepare round, and recovery.
 *
 * Planted bugs: -DNO_FENCE, -DNO_PREVIOUS, -DEARLY_END, -DCOPY_IS_VOTE.
 */
#define OLD 7
#define NEW 28
#define has(set, node) (((set) >> (node)) & 1)
#define majority(set) (((set) & ((set) - 1)) != 0)
#define owners(layout) (layout == 0 -> OLD : NEW)
#ifdef NO_PREVIOUS
#define queried(layout) owners(layout)
#define enough(set, layout) majority(set & owners(layout))
#else
#define queried(layout) (layout == 1 -> OLD | NEW : owners(layout))
#define enough(set, layout) (majority(set & owners(layout)) && (layout != 1 || majority(set & OLD)))
#endif
#ifdef NO_FENCE
#define serves(node, layout) true
#else
#define serves(node, layout) (known[node] <= layout)
#endif
#define adopt(node, layout) known[node] = (known[node] < layout -> layout : known[node])
#define mayAsk(node, set) (has(set, node) && !has(asked, node) && serves(node, layout))

/* A ballot is 3 * layout + round. Round 0 marks a copy. */
byte known[5], promised[5], accepted[5], stored[5];
byte latest = 1, reported;

inline report(result) {
  assert(reported == 0 || reported == result);
  reported = result
}

inline learn(node) {
  adopt(node, layout);
  asked = asked | (1 << node);
  if
  :: accepted[node] > highest -> highest = accepted[node]; value = stored[node]
  :: else
  fi
}

#define ballot (3 * layout + round)
#define PREPARE(node) d_step { phase == 0 && mayAsk(node, queried(layout)) && promised[node] <= ballot -> \
  promised[node] = ballot; learn(node); \
  if :: enough(asked, layout) -> phase = 1; asked = 0; highest = 0 :: else fi }
#define ACCEPT(node) d_step { phase == 1 && mayAsk(node, owners(layout)) && promised[node] <= ballot -> \
  adopt(node, layout); promised[node] = ballot; accepted[node] = ballot; stored[node] = value; \
  if :: asked -> report(value); phase = 2; asked = 0; value = 0; layout = 0 :: else -> asked = 1 << node fi }

proctype proposer(byte round) {
  byte phase, layout, asked, highest, value = round;
  if :: layout = 0 :: layout = 1 :: d_step { latest == 2 -> layout = 2 } fi;
  do
  :: PREPARE(0) :: PREPARE(1) :: PREPARE(2) :: PREPARE(3) :: PREPARE(4)
  :: ACCEPT(0) :: ACCEPT(1) :: ACCEPT(2) :: ACCEPT(3) :: ACCEPT(4)
  od
}

#ifdef COPY_IS_VOTE
#define isVote(node, layout) (accepted[node] > 0)
#else
#define isVote(node, layout) (accepted[node] > 3 * layout)
#endif
#define isEmpty(a, b, layout) (serves(a, layout) && serves(b, layout) && accepted[a] + accepted[b] == 0)
#define READ(a, b, layout) d_step { \
  layout <= latest && serves(a, layout) && serves(b, layout) && accepted[a] == accepted[b] && \
  (isVote(a, layout) || (accepted[a] == 0 && (layout != 1 || isEmpty(0, 1, 1) || isEmpty(0, 2, 1) || isEmpty(1, 2, 1)))) -> \
  report(stored[a]) }

/* A read is one step, which keeps the state space small. */
proctype reader() {
  do
  :: READ(0, 1, 0) :: READ(0, 2, 0) :: READ(1, 2, 0)
  :: READ(2, 3, 1) :: READ(2, 4, 1) :: READ(3, 4, 1)
  :: READ(2, 3, 2) :: READ(2, 4, 2) :: READ(3, 4, 2)
  od
}

#define rank(node) (accepted[node] > 3 -> 3 : accepted[node])
#define COPY(from, to) d_step { !majority(copied[to]) && !has(copied[to], from) -> \
  adopt(from, 1); adopt(to, 1); \
  if :: rank(from) > accepted[to] -> accepted[to] = rank(from); stored[to] = stored[from] :: else fi; \
  copied[to] = (copied[to] == 0 -> 1 << from : OLD) }
#ifdef EARLY_END
#define FILLED 1
#else
#define FILLED 2
#endif

proctype transfer() {
  byte copied[5];
  do
  :: COPY(0, 2) :: COPY(1, 2) :: COPY(2, 2)
  :: COPY(0, 3) :: COPY(1, 3) :: COPY(2, 3)
  :: COPY(0, 4) :: COPY(1, 4) :: COPY(2, 4)
  :: atomic {
      majority(copied[2]) + majority(copied[3]) + majority(copied[4]) >= FILLED ->
      latest = 2; copied[2] = 0; copied[3] = 0; copied[4] = 0; break
    }
  od
}

init {
  atomic { run proposer(1); run proposer(2); run reader(); run transfer() }
}
