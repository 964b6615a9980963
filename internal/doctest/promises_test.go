package doctest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// promises are the rows of docs/guarantees.md, and what shows that they are true: a directory, and a test function in it.
var promises = map[string][]string{
	"one Redis that keeps its data": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"guard/redisstore/timing TestNeverTwoLiveContextsWhateverTheLinkDoes",
		"guard/redisstore/timing TestTokensRiseWhateverHappensToTheirHolders",
		"guard/redisstore TestARestartThatKeepsTheDataIsNoticedByNobody",
		"guard/redisstore TestTokensRiseIfTheClockIsSetBackByLessThanAMinute",
		"guard/redisstore TestTheMarkOfALongHoldDoesNotExpire",
	},
	"one Redis with restart grace": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"guard/redisstore TestRestartGrace",
		"guard/redlock/timing TestANodeRestartedEmptyGivesNoLeaseAwayTwice",
		"guard/redlock/timing TestALeaseThatSurvivesARestartIsRenewedInGrace",
		"guard/redlock/timing TestWithoutINFOThereIsNoGrantUnderGrace",
		"guard/redisstore TestTokensRiseOverLossOfAllDataAndRestart",
		"guard/redisstore TestOnlyWithRestartGraceALeaseIsOverBeforeAnEmptyServerGrantsAgain",
	},
	"one Redis that restarts without its data": {
		"guard/redisstore TestARunningStorePausesAfterARestartWithoutData",
		"guard/redisstore TestANewStoreCannotTellThatAServerWasRestarted",
		"guard/redisstore TestTokensRiseOverLossOfAllDataAndRestart",
	},
	"one Redis that is flushed, or evicts under AllowEviction": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"guard/redisstore TestAnEvictedLeaseIsNoticedAtTheNextRenewal",
		"guard/redlock/timing TestWithoutGraceANodeRestartedEmptyGivesALeaseAway",
		"guard/redisstore TestTokensRiseOverLossOfAllDataAndRestart",
		"guard/redisstore TestOnlyWithRestartGraceALeaseIsOverBeforeAnEmptyServerGrantsAgain",
	},
	"primary and replica (Sentinel, Cluster)": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"internal/lab/faults/failover TestFailoverIsSafeOnlyWithReplicas",
		"guard/redisstore TestAPlannedFailoverLosesNoGrant",
		"guard/redisstore TestEachAnswerWaitsForTheReplicasThatWereFound",
		"guard/redisstore TestAPromotedReplicaWithoutTheLeaseIsNoticedAtTheNextRenewal",
		"guard/redisstore TestTokensRiseOverAFailoverThatTakesLongerThanClocksDiffer",
	},
	"primary and replicas with redisstore.Replicas(n)": {
		"internal/lab/faults/failover TestFailoverIsSafeOnlyWithReplicas",
		"guard/redisstore TestReplicasConfirmRepeatedRequestsAndReads",
		"guard/redisstore TestReplicasLeaveNoGrantOnAReplacedPrimary",
		"guard/redisstore TestReplicasFollowTheSlotOnACluster",
		"guard/redisstore TestCheckFailsWithMoreReplicasThanTheOptionCounts",
	},
	"PostgreSQL that keeps its data, over a crash too": {
		"internal/lab/stores/pgstore TestFleet",
		"internal/lab/stores/pgstore TestALeaseStandsAfterACrash",
		"internal/lab/stores/pgstore TestAClockThatWasSetBackStopsNobody",
	},
	"PostgreSQL with a failover": {
		"internal/lab/stores/pgstore TestSynchronousReplicationKeepsLeasesOverAFailover",
		"internal/lab/stores/failover TestACounterUnderALockContinuesOnTheNewPrimary",
	},
	"PostgreSQL with the data beside the locks, and sqlfence.Leases": {
		"internal/lab/stores/pgstore TestNobodyGetsANameWhileATransactionReliesOnItsLease",
		"internal/lab/stores/pgstore TestATransactionWhoseLeaseIsOverIsRefused",
	},
	"etcd": {
		"guard/etcdstore TestFleet",
		"guard/etcdstore TestALeaseStandsAfterACrash",
		"guard/etcdstore TestALeaseStandsAfterItsLeaderWasKilled",
		"guard/etcdstore TestARenewalByALeaderThatWasFrozenCountsForNothing",
		"guard/etcdstore TestAFrozenFollowerEndsNoLease",
		"guard/etcdstore TestTokensRiseOverALossOfAllData",
	},
	"MySQL that keeps its data, over a crash too": {
		"internal/lab/stores/mysqlstore TestLeasesTokensAndSavedValuesSurviveACrash",
		"internal/lab/stores/mysqlstore TestASlowHolderOutlastsManyWaitersWhoSeeNoOutage",
	},
	"MySQL with a failover": {
		"internal/lab/stores/failover TestACounterUnderALockContinuesOnTheNewPrimary",
		"internal/lab/stores/mysqlstore TestAReplicaIsRefusedUntilItIsPromotedAndThenHasTheLocks",
	},
	"ZooKeeper": {
		"guard/zkstore TestBackend",
		"guard/zkstore TestBackendOnAnEnsemble",
		"guard/zkstore TestALockOutlastsACrash",
		"guard/zkstore TestALockOutlastsTheLeader",
		"guard/zkstore TestALockOutlastsErasingAMemberOfTheEnsemble",
		"guard/zkstore TestALeaderWithoutAMajorityAnswersNoRead",
		"guard/casstore TestAClockWithinTheSkewEndsNoLeaseEarly",
	},
	"ZooKeeper, when a session expires": {
		"guard/zkstore TestALockOutlastsItsSession",
		"guard/zkstore TestAProcessFrozenBeyondItsSessionLosesItsLockAndGoesOn",
	},
	"ZooKeeper, when a clock is off by more than Skew": {
		"guard/casstore TestAWrongEstimateBreaksNeitherExclusionNorOrder",
		"guard/casstore TestAClockBeyondTheSkewEndsALeaseEarlyButKeepsOrder",
	},
	"ZooKeeper, beside Curator's locks": {
		"guard/zkstore TestTheUsualRecipeIsNotExcluded",
	},
	"your own backend of casstore": {
		"guard/casstore TestContract",
		"guard/casstore TestTheSuiteRefusesAWrongBackend",
		"guard/casstore TestOnlyIdleItemsAreDeletedAndTokensStillRise",
	},
	"Kubernetes": {
		"internal/lab/stores/kubestore TestFleet",
		"internal/lab/stores/kubestore TestLeaderAndStandbyOutlastARestartOfTheAPIServer",
		"internal/lab/stores/kubestore TestWrongDateOfAProxyChangesNothing",
		"guard/kubestore TestNewProcessSeesTheEndOfALeaseWithinFourSecondsWhateverItsClock",
	},
	"Kubernetes, when a held Lease is deleted": {
		"internal/lab/stores/kubestore TestTokensRiseAfterDeletion",
		"internal/lab/stores/kubestore TestDelayedWriteDoesNotRecreateADeletedLease",
	},
	"Kubernetes, beside client-go's election": {
		"internal/lab/stores/kubestore TestClientGoIsToldOfOneSecondMore",
		"internal/lab/stores/kubestore TestTermOfClientGoOverridesTheAnnotation",
		"internal/lab/stores/kubestore TestLateReleaseOfClientGoEndsTheLeaseButKeepsOrder",
	},
	"redlock.New of 3 or 5": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"guard/redlock TestQuorumKeepsTheContract",
		"guard/redlock/timing TestContract",
		"guard/redlock/timing TestANodeRestartedEmptyGivesNoLeaseAwayTwice",
		"guard/redlock/timing TestMissedNodesAreRepairedAndNeverTwoHold",
		"guard/redlock/timing TestARestartedNodeGetsTheLeaseBackAfterItsGrace",
		"guard/redlock/timing TestARenewalPutsNothingOnANodeThatARivalCounts",
		"guard/redlock/timing TestTokensRiseWhileEveryNodeLosesItsData",
		"guard/redlock/timing TestTokensOfAWrittenBackGrantAreItsOwn",
		"guard/redisstore/timing TestAFrozenNodeOfAQuorumCostsNobodyAnything",
		"guard/redisstore/timing TestBlackHolesOfAQuorum",
		"guard/redisstore/timing TestTokensRiseOver100000GrantsOfAQuorum",
		"guard/redlock TestTokensRiseForAllLastTokensAndMajorities",
		"guard/redlock TestQuorumCountsOnlyNodesThatHaveTheTokenWrittenBack",
		"guard/redlock TestWorkEndsBeforeItsLeaseIfTheClocksDriftByLessThanOnePercent",
		"guard/redisstore TestAfterADataLossARedlockKeepsOrderIfItsClocksDifferByLessThanTheGrace",
	},
	"a client paused beyond its lease": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"guard/redisstore TestAHolderStoppedBeyondItsLeaseKnowsWhenAwake",
		"guard/redisstore TestAWaiterStoppedAcrossItsGrantDoesNotEnter",
		"fence TestPausedHolderLosesNoUpdateIfMarksAreRaisedBeforeTheRead",
	},
	"a machine that was suspended": {
		"guard TestSleepBeyondTheLeaseIsALossEvenIfTheKeyIsStillOurs",
		"guard TestSleepIsNoticedByTheTick",
		"guard TestGrantAcrossASleepIsConfirmedByARenewal",
		"guard TestALeaseThatEndedInASleepIsNotHandedOn",
	},
	"a clock that is set": {
		"internal/lab/faults/timing TestWhatIsClaimedHoldsUnderFaults",
		"guard/redisstore TestTokensRiseIfTheClockIsSetBackByLessThanAMinute",
		"guard/redisstore TestAfterAStepBackTheStorageRefusesOneHolder",
		"guard/redisstore TestWhenTheServersClockIsStepped",
		"guard/casstore TestAClockBeyondTheSkewEndsALeaseEarlyButKeepsOrder",
		"internal/lab/stores/pgstore TestAClockThatWasSetBackStopsNobody",
	},
}

func TestEveryPromiseIsBackedByATest(t *testing.T) {
	enterRoot(t)
	for promise, evidence := range promises {
		assert.NotEmpty(t, evidence, promise)
		for _, e := range evidence {
			dir, test, _ := strings.Cut(e, " ")
			assert.True(t, hasTest(t, dir, test), "%s: no %s in %s", promise, test, dir)
		}
	}
}

func hasTest(t *testing.T, dir, name string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	require.NoError(t, err)
	for _, f := range files {
		text, err := os.ReadFile(f)
		require.NoError(t, err)
		if strings.Contains(string(text), "\nfunc "+name+"(t *testing.T)") {
			return true
		}
	}
	return false
}

func TestEveryPromiseIsListed(t *testing.T) {
	enterRoot(t)
	text, err := os.ReadFile("docs/guarantees.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(text), "| Store and event | Exclusion | Order |\n|---|---|---|\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")
	rows := 0
	for row := range strings.Lines(table) {
		cells := strings.Split(strings.Trim(strings.ReplaceAll(row, "`", ""), "| \n"), " | ")
		require.Len(t, cells, 3, row)
		assert.Contains(t, promises, cells[0], "a line without evidence")
		rows++
	}
	assert.Len(t, promises, rows, "evidence for a line that is gone")
}
