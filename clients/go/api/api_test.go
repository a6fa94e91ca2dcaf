package api_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"ftqueue/api"
)

func TestEnumsPrintAsWordsAndStayNumbersInJSON(t *testing.T) {
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("died", "cause", api.CauseExpired)
	if !strings.Contains(log.String(), `"cause":"expired"`) {
		t.Errorf("the log has %s", log.String())
	}
	if got := fmt.Sprint(api.CauseFailed, api.StateDead, api.WaitStateTimedOut, api.Cause(99)); got != "failed dead timed_out 99" {
		t.Errorf("they print as %q", got)
	}
	if stored, err := json.Marshal(api.CauseFailed); string(stored) != "1" {
		t.Errorf("JSON has %s, with the error %v", stored, err)
	}
}
