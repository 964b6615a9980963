package otelx

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/holdfast-go/holdfast/guard"
)

const (
	jobNameKey    attribute.Key = "distributed_lock.job.name"
	jobOutcomeKey attribute.Key = "distributed_lock.job.outcome"
	jobDueKey     attribute.Key = "distributed_lock.job.due"
	jobAttemptKey attribute.Key = "distributed_lock.job.attempt"

	// With four outcomes each, this many names stay below the SDK's limit of 2000 series.
	maxJobNames = 400
)

var jobOutcomes = [...]guard.JobKind{guard.JobSucceeded, guard.JobFailed, guard.JobDied, guard.JobMissed}

var _ guard.JobObserver = (*observer)(nil)

func (o *observer) Job(ctx context.Context, e guard.JobEvent) {
	label := e.Name
	if o.hideNames {
		label = cmp.Or(e.Class, typeOther)
	}
	o.jobs().record(label, jobKey{o, e.Name}, e)
	if c := o.callOf(ctx); c != nil && c.about.Name == e.Name {
		c.describeRun(e)
	}
}

// describeRun ignores outcomes before JobBegan, which are those of earlier runs.
func (c *call) describeRun(e guard.JobEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case e.Kind == guard.JobBegan:
		c.ranJob = true
		c.span.SetAttributes(jobDueKey.String(e.Due.UTC().Format(time.RFC3339Nano)), jobAttemptKey.Int(e.Attempt))
	case c.ranJob && slices.Contains(jobOutcomes[:], e.Kind):
		c.span.SetAttributes(jobOutcomeKey.String(string(e.Kind)))
	}
}

// allJobMetrics has one *jobMetrics for each metric.Meter that has seen a job. Observers with the same
// provider have to share it, because of two observations of one gauge an SDK keeps only the last.
var allJobMetrics sync.Map

// placeholder is the global provider of a program that has not set one yet.
var placeholder = otel.GetMeterProvider()

// jobMetricsOf is called at an observer's first event of a job, so a program without jobs has no
// instruments for them.
func jobMetricsOf(provider metric.MeterProvider) *jobMetrics {
	if reflect.ValueOf(provider).Comparable() && provider == placeholder {
		provider = otel.GetMeterProvider() // Observers that were made later have this one.
	}
	m := &jobMetrics{meter: meterOf(provider)}
	if reflect.ValueOf(m.meter).Comparable() {
		shared, _ := allJobMetrics.LoadOrStore(m.meter, m)
		m = shared.(*jobMetrics)
	}
	m.once.Do(m.register)
	return m
}

// jobMetrics has asynchronous instruments, because only then can a gauge disappear.
type jobMetrics struct {
	meter             metric.Meter
	once              sync.Once
	runs, abandoned   metric.Int64ObservableCounter
	lastSuccess, next metric.Float64ObservableGauge

	mu     sync.Mutex
	series map[string]*jobSeries // by the value of jobNameKey
}

// jobSeries is one job, or all jobs that share a label.
type jobSeries struct {
	runs      [len(jobOutcomes)]int64
	abandoned int64
	times     map[jobKey]jobTimes
}

// jobKey keeps the jobs of two observers apart, which may have one name in different stores.
type jobKey struct {
	observer *observer
	name     string
}

type jobTimes struct{ lastSuccess, next time.Time }

func (m *jobMetrics) register() {
	m.series = map[string]*jobSeries{}
	var err error
	m.runs, err = m.meter.Int64ObservableCounter("distributed_lock.job.runs", metric.WithUnit("{run}"),
		metric.WithDescription("Attempts and missed due times of a job that this process has recorded."))
	handle(err)
	m.abandoned, err = m.meter.Int64ObservableCounter("distributed_lock.job.abandoned", metric.WithUnit("{run}"),
		metric.WithDescription("Due times whose last attempt was interrupted, and that will not be attempted again."))
	handle(err)
	m.lastSuccess, err = m.meter.Float64ObservableGauge("distributed_lock.job.last_success.timestamp", metric.WithUnit("s"),
		metric.WithDescription("Unix time at which the last successful run ended, on any replica."))
	handle(err)
	m.next, err = m.meter.Float64ObservableGauge("distributed_lock.job.next_due.timestamp", metric.WithUnit("s"),
		metric.WithDescription("Unix time of the first due time that no replica has taken."))
	handle(err)
	if m.runs != nil && m.abandoned != nil && m.lastSuccess != nil && m.next != nil {
		_, err = m.meter.RegisterCallback(m.observe, m.runs, m.abandoned, m.lastSuccess, m.next)
		handle(err)
	}
}

func (m *jobMetrics) record(label string, job jobKey, e guard.JobEvent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.series[label] == nil && len(m.series) >= maxJobNames {
		label = typeOther
	}
	s := m.series[label]
	if s == nil {
		s = &jobSeries{times: map[jobKey]jobTimes{}}
		m.series[label] = s
	}
	switch outcome := slices.Index(jobOutcomes[:], e.Kind); {
	case outcome >= 0:
		s.runs[outcome] += int64(max(e.Missed, 1))
	case e.Kind == guard.JobAbandoned:
		s.abandoned++
	case e.Kind == guard.JobChecked && (label == e.Name || !e.Next.IsZero()):
		s.times[job] = jobTimes{e.LastSuccess, e.Next}
	case e.Kind == guard.JobChecked, e.Kind == guard.JobStopped:
		// A job that is never due again would hold back a shared series for ever.
		delete(s.times, job)
	}
}

// observe also reports the counts that are 0, so that the first failure is an increase.
func (m *jobMetrics) observe(_ context.Context, o metric.Observer) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for label, s := range m.series {
		name := jobNameKey.String(label)
		for i, outcome := range jobOutcomes {
			o.ObserveInt64(m.runs, s.runs[i], metric.WithAttributes(name, jobOutcomeKey.String(string(outcome))))
		}
		o.ObserveInt64(m.abandoned, s.abandoned, metric.WithAttributes(name))
		var oldest jobTimes
		for _, t := range s.times {
			oldest = jobTimes{earlier(oldest.lastSuccess, t.lastSuccess), earlier(oldest.next, t.next)}
		}
		observeTime(o, m.lastSuccess, oldest.lastSuccess, name)
		observeTime(o, m.next, oldest.next, name)
	}
	return nil
}

func observeTime(o metric.Observer, gauge metric.Float64Observable, t time.Time, name attribute.KeyValue) {
	if !t.IsZero() {
		o.ObserveFloat64(gauge, float64(t.UnixMilli())/1000, metric.WithAttributes(name))
	}
}

// earlier ignores a zero time.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
