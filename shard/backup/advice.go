package backup

// AdvisedError is an error whose remedy is a command line, which not every interface shows.
type AdvisedError struct {
	Cause  error
	Advice string
}

// Error implements error.
func (e *AdvisedError) Error() string { return e.Cause.Error() + ": " + e.Advice }

// Unwrap returns the cause.
func (e *AdvisedError) Unwrap() error { return e.Cause }
