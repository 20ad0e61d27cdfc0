package tpm_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

func TestLeakyFirmwareLocksNobodyOutAfterAnUpgrade(t *testing.T) {
	for name, c := range map[string]struct {
		maker        string
		firmware     [4]uint16
		leaks, opens bool
	}{
		"Intel":          {"Intel", [4]uint16{403, 1, 0, 0}, true, true},
		"STMicro":        {"STMicro", [4]uint16{73, 4, 17568, 4452}, true, true},
		"refused by 1.5": {"Intel", [4]uint16{303, 12, 0, 0}, true, false},
		"sound":          {"Intel", [4]uint16{500, 14, 0, 0}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, raw := t.Context(), swtpm.New(t)
			k := raw.As(t, quick(c.maker, func(chip *swtpm.Chip) { chip.Firmware = c.firmware }))
			if c.leaks {
				if _, err := tpm.Open(ctx, configOf(k)); !errors.Is(err, hsm.ErrUnfit) {
					t.Errorf("without a wrapping key: %v, want ErrUnfit", err)
				}
			}
			before := hsmtest.Start(t, rigOf(raw), open(t, raw), hsm.PoolConfig{})
			check(t, before.CreateWrappingKey(ctx, 1))
			sealed, _, err := before.GenerateSeed(ctx, home, hsm.SHA1, nil)
			check(t, errors.Join(err, before.Close()))

			if _, _, err := tpm.Check(ctx, configOf(k)); errors.Is(err, hsm.ErrUnfit) != c.leaks {
				t.Errorf("the check: %v", err)
			}
			b, err := tpm.Open(ctx, configOf(k))
			if !c.opens {
				if !errors.Is(err, hsm.ErrUnfit) {
					t.Errorf("with a wrapping key: %v, want ErrUnfit", err)
				}
				return
			}
			check(t, err)
			check(t, b.Recover(ctx))
			if warning := b.Info().Warning; strings.Contains(warning, "TPM-FAIL") != c.leaks {
				t.Errorf("the warning is %q", warning)
			}
			after := hsmtest.Start(t, rigOf(k), b, hsm.PoolConfig{})
			_, err = after.MAC(ctx, []hsm.Evaluation{{Binding: home, Seed: sealed, Messages: [][]byte{{1}}}})
			check(t, err)
		})
	}
}

func TestUnsupportedFirmwareIsRefusedBeforeTheTrials(t *testing.T) {
	ctx, raw := t.Context(), swtpm.New(t)
	k := raw.As(t, quick("Infineon", func(c *swtpm.Chip) { c.Firmware = [4]uint16{7, 40, 8, 12800} }))
	if _, err := tpm.Open(ctx, configOf(k)); !errors.Is(err, hsm.ErrUnfit) {
		t.Errorf("without a wrapping key: %v, want ErrUnfit", err)
	}
	before := hsmtest.Start(t, rigOf(raw), open(t, raw), hsm.PoolConfig{})
	check(t, errors.Join(before.CreateWrappingKey(ctx, 1), before.Close()))
	if _, trials, err := tpm.Check(ctx, configOf(k)); !errors.Is(err, hsm.ErrUnfit) || len(trials) != 1 || trials[0].Cure == "" {
		t.Errorf("the check: %v, %v", trials, err)
	}
	if slices.Contains(k.Commands(), tpm2.TPMCCLoadExternal) {
		t.Error("the trials have run")
	}
	b := open(t, k)
	defer b.Close()
	if warning := b.Info().Warning; !strings.Contains(warning, "7.40") {
		t.Errorf("with a wrapping key, the warning is %q", warning)
	}
}

func TestNuvotonFirmwareWithAPhysicalLeakOnlyWarns(t *testing.T) {
	for firmware, warns := range map[[4]uint16]bool{{7, 2, 1, 0}: true, {7, 2, 3, 1}: true, {7, 2, 4, 0}: false, {1, 3, 2, 8}: false} {
		k := swtpm.New(t).As(t, quick("Nuvoton", func(c *swtpm.Chip) { c.Firmware = firmware }))
		_, trials, err := tpm.Check(t.Context(), configOf(k))
		check(t, err)
		b := open(t, k)
		for _, text := range []string{b.Info().Warning, trials[0].How} {
			if strings.Contains(text, "physical access") != warns {
				t.Errorf("%v: the warning is %q", firmware, text)
			}
		}
		check(t, b.Close())
	}
}

func TestFailureModeSaysToRestartTheMachine(t *testing.T) {
	_, err := tpm.Open(t.Context(), configOf(swtpm.New(t).As(t, swtpm.Chip{IsInFailureMode: true})))
	if !errors.Is(err, hsm.ErrGone) || !strings.Contains(err.Error(), "restart the machine") {
		t.Errorf("opening it: %v", err)
	}
}
